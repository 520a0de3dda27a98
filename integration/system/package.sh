#!/bin/sh
# Usage: package.sh DEB RPM
#
# Installs, upgrades and removes the packages as docs/install.md describes. The script must be the
# first process of new mount, PID and network namespaces. Its changes go to in-memory overlays, so
# the machine is left unchanged.
set -eux
here=$(dirname "$(realpath "$0")")
mount --make-rprivate /
mount -t tmpfs tmpfs /mnt
for d in etc usr var; do
  mkdir -p /mnt/$d/new /mnt/$d/work
  mount -t overlay overlay -o "lowerdir=/$d,upperdir=/mnt/$d/new,workdir=/mnt/$d/work" /$d
done
mount -t proc proc /proc
mount -t tmpfs tmpfs /run
ip link set lo up
mkdir -p /run/systemd/system
mv /usr/bin/systemctl /usr/bin/systemctl.real
install "$here/systemctl.sh" /usr/bin/systemctl
rm -f /usr/sbin/policy-rc.d # in containers, this file stops services from starting
export PATH="/usr/sbin:/sbin:$PATH"

finish() {
  code=$?
  [ "$code" = 0 ] || cat /var/log/clew.log
}
trap finish EXIT

push() {
  curl -fsS --retry 60 --retry-delay 1 --retry-connrefused localhost:9411/api/v2/spans -H 'Content-Type: application/json' \
    -d '[{"traceId":"5b4c3d2e1f001122","id":"5b4c3d2e1f001122","name":"get /cart","duration":1500,"localEndpoint":{"serviceName":"shop"}}]'
}
find_span() {
  curl -fsS --retry 60 --retry-delay 1 --retry-connrefused localhost:16686/api/traces/5b4c3d2e1f001122 | grep -qF 'get /cart'
}
stopped() {
  if systemctl is-active clew; then return 1; fi
}

# The .deb enables and starts the service. Minimal images exclude manual pages, hence --path-include.
# --no-triggers skips the update of man's index, which takes seconds each time.
dpkg --no-triggers --path-include='/usr/share/*' -i "$1"
systemctl is-enabled clew | grep -x enabled
systemctl is-active clew
push
find_span
[ "$(stat -c %U "/proc/$(cat /run/clew.pid)")" = clew ]
[ "$(stat -c '%U:%G %a' /var/lib/clew)" = 'clew:clew 750' ]
[ "$(stat -c '%U %a' /etc/default/clew)" = 'root 600' ]
[ "$(stat -c '%U:%G %a' /etc/clew)" = 'root:clew 750' ]
if command -v systemd-analyze; then
  [ -z "$(systemd-analyze verify clew.service 2>&1)" ]
fi
man --warnings -E UTF-8 clew 2>&1 >/run/page | tee /run/warnings
[ ! -s /run/warnings ]
grep -F 'clew inspect block' /run/page
bash -c '. /usr/share/bash-completion/bash_completion
  _completion_loader clew
  COMP_WORDS=(clew inspect b) COMP_CWORD=2 COMP_LINE="clew inspect b" COMP_POINT=14
  __start_clew
  printf "%s\n" "${COMPREPLY[@]}"' | grep bucket

# Upgrade when both the new version and the administrator have changed the configuration file.
dpkg-deb -R "$1" /run/next
echo '# new' >>/run/next/etc/clew/clew.yaml
sed -i 's/^Version: .*/Version: 99/' /run/next/DEBIAN/control
dpkg-deb -Znone -b /run/next /run/next.deb
echo 'compactor: {retention: 24h}' >>/etc/clew/clew.yaml
chgrp root /etc/clew && chmod 755 /etc/clew # as earlier releases left it
dpkg --no-triggers --force-confdef --force-confold -i /run/next.deb
[ "$(stat -c '%U:%G %a' /etc/clew)" = 'root:clew 750' ]
find_span
curl -fsS 'localhost:3200/status/config?format=yaml' | grep -F 'retention: 24h'

dpkg --no-triggers -r clew
stopped
[ ! -e /usr/bin/clew ]
[ -e /etc/clew/clew.yaml ]
dpkg --no-triggers -P clew | grep -F '/var/lib/clew are kept'
[ -d /var/lib/clew/store ]
[ -z "$(find /mnt/etc/new /mnt/usr/new -name '*clew*' ! -type c)" ]

# The .rpm does not start the service. It needs --nodeps here: Debian names its dependencies differently.
rpm -i --nodeps "$2"
stopped
systemctl enable clew
systemctl start clew
find_span
rpm -qc clew | grep -x /etc/clew/clew.yaml
[ "$(stat -c '%U:%G %a' /etc/clew)" = 'root:clew 750' ]
rpm -V --nodeps clew
rpm -U --nodeps --replacepkgs "$2"
find_span
rpm -e clew
stopped
[ ! -e /etc/clew ] && [ ! -e /usr/bin/clew ] && [ -d /var/lib/clew/store ]
