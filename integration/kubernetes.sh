#!/bin/sh
# Installs a Kubernetes control plane, kubectl, Helm and Open Policy Agent (360 MB on disk).
# Tests use them to install and upgrade the Helm chart, and to authenticate and authorize the gateway's callers.
#
# With the argument "node", it also installs what TestNode needs to run pods.
# containerd comes from Debian, and is installed only when this script runs as root.
set -eu
server=kubernetes-server
set -- "${1:-}" kube-apiserver:$server kube-controller-manager:$server etcd:etcd kubectl:kubernetes-client helm:kubernetes-helm opa:opa
if [ "$1" = node ]; then
  set -- "$@" kubelet:$server kube-scheduler:$server kube-proxy:$server coredns:coredns
  if ! command -v containerd >/dev/null || ! command -v runc >/dev/null || [ ! -x /usr/lib/cni/ptp ]; then
    if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
      echo "please install containerd, runc and the CNI plugins, which TestNode needs" >&2
      exit 1
    fi
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends containerd runc containernetworking-plugins >/dev/null
  fi
fi
shift
exec "$(dirname "$0")/conda.sh" kubernetes "$@"
