#!/bin/sh
# Replaces systemctl where systemd is not running. It applies the parts of clew.service that the process
# can observe: user, directories, limits, environment, writable paths and shutdown. Commands that only
# write symlinks, such as enable, go to the real systemctl.
set -eu
pid=/run/clew.pid
says() { sed -n "s/^$1=//p" /usr/lib/systemd/system/clew.service; }

running() { [ -e $pid ] && kill -0 "$(cat $pid)" 2>/dev/null; }

start() {
  install -d -o "$(says User)" -g "$(says Group)" -m "$(says StateDirectoryMode)" "/var/lib/$(says StateDirectory)"
  umask "$(says UMask)"
  ulimit -n "$(says LimitNOFILE)" 2>/dev/null || : # containers may allow fewer
  environment=$(says EnvironmentFile)
  for key in User Group ProtectSystem ProtectHome PrivateTmp; do export "$key=$(says $key)"; done
  # shellcheck disable=SC2016,SC2046 # for the inner shell; lists of words
  unshare --mount sh -ec '
    [ "$ProtectSystem" != full ] || for d in /usr /etc; do mount --bind $d $d; mount -o remount,bind,ro $d; done
    [ "$ProtectHome" != yes ] || for d in /home /root; do mount -t tmpfs -o mode=0 tmpfs $d; done
    [ "$PrivateTmp" != yes ] || mount -t tmpfs -o mode=1777 tmpfs /tmp
    cd /
    exec setpriv --reuid "$User" --regid "$Group" --init-groups --no-new-privs --inh-caps=-all --bounding-set=-all env -i "$@"' \
    sh $(sed -n '/^[A-Z]/p' "${environment#-}") $(says ExecStart) >>/var/log/clew.log 2>&1 &
  echo $! >$pid
}

stop() {
  running || return 0
  kill "$(cat $pid)"
  for _ in $(seq "$(says TimeoutStopSec)"); do
    running || return 0
    sleep 1
  done
  echo "clew does not stop" >&2
  exit 1
}

for word; do
  case $word in
  -* | *.service | clew) ;;
  daemon-reload) exit ;;
  is-active) running && exit || exit 3 ;;
  start) running || start; exit ;;
  stop) stop; exit ;;
  restart) stop; start; exit ;;
  try-restart) if running; then stop; start; fi; exit ;;
  *) SYSTEMD_OFFLINE=1 exec /usr/bin/systemctl.real "$@" ;;
  esac
done
