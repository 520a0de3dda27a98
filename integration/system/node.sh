#!/bin/sh
# Usage: node.sh DIR ADDRESS
#
# Runs a Kubernetes node and its control plane for TestNode. ADDRESS is the address of this network
# namespace. The script must be PID 1 of a PID namespace and have its own mount namespace, so that
# killing it also kills the pods. "integration/kubernetes.sh node" installs the programs. They log
# to DIR/logs. The script creates DIR/ready when the node is ready.
set -eu
dir=$1
address=$2
cd "$dir"
mkdir -p logs cni
mount --make-rshared /
for d in /run/containerd /var/lib/cni /var/log/containers; do # the programs write here, outside DIR
  mkdir -p $d
  mount -t tmpfs tmpfs $d
done
echo 1 >/proc/sys/net/ipv4/ip_forward
ip route add default via "${address%.*}.254"
name=node
hostname $name

# The key that signs service account tokens, an administrator, and that user's kubeconfig.
openssl genrsa -out key.pem 2048 2>/dev/null
echo 'admin,admin,admin,"system:masters"' >tokens.csv
cat >kubeconfig <<EOF
{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: k, user: u}}], users: [{name: u, user: {token: admin}}],
 clusters: [{name: k, cluster: {server: "https://$address:6443", certificate-authority: $dir/certs/apiserver.crt}}]}
EOF
etcd --data-dir=etcd --unsafe-no-fsync --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379 \
  --listen-peer-urls=http://127.0.0.1:2380 --initial-advertise-peer-urls=http://localhost:2380 --initial-cluster=default=http://localhost:2380 >logs/etcd 2>&1 &
kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir=certs --bind-address="$address" --advertise-address="$address" --authorization-mode=RBAC --token-auth-file=tokens.csv \
  --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=key.pem --service-account-signing-key-file=key.pem \
  --service-cluster-ip-range=10.32.0.0/24 --kubelet-preferred-address-types=InternalIP >logs/apiserver 2>&1 &
until kubectl --kubeconfig kubeconfig get --raw /readyz >/dev/null 2>&1; do sleep 0.5; done
kube-controller-manager --kubeconfig=kubeconfig --service-account-private-key-file=key.pem --root-ca-file=certs/apiserver.crt --leader-elect=false >logs/controllers 2>&1 &
kube-scheduler --kubeconfig=kubeconfig --leader-elect=false >logs/scheduler 2>&1 &

# Cluster DNS listens on the node's address.
cat >Corefile <<EOF
.:53 {
  bind $address
  errors
  kubernetes cluster.local {
    kubeconfig $dir/kubeconfig c
  }
}
EOF
coredns -conf Corefile >logs/dns 2>&1 &
echo "nameserver $address" >resolv.conf

# Each pod has a point-to-point link to the node.
cat >cni/10-pods.conflist <<EOF
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "ptp", "ipMasq": true, "ipam": {"type": "host-local", "dataDir": "$dir/addresses",
 "ranges": [[{"subnet": "10.33.0.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}}]}
EOF
cat >containerd.toml <<EOF
version = 2
root = "$dir/containerd"
state = "$dir/containerd-state"
[grpc]
  address = "$dir/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "docker.io/test/pause:1"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "$dir/cni"
EOF
containerd -c containerd.toml >logs/containerd 2>&1 &
until ctr -a containerd.sock version >/dev/null 2>&1; do sleep 0.5; done

# The pods get their own cgroup, because a kubelet kills unknown pods in its cgroup root.
group=/clew-$(od -An -N4 -tx4 /dev/urandom | tr -d ' ')
echo "$group" >cgroup
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
  for c in $(cat /sys/fs/cgroup/cgroup.controllers); do echo "+$c" >/sys/fs/cgroup/cgroup.subtree_control || true; done
  mkdir "/sys/fs/cgroup$group"
else
  for c in /sys/fs/cgroup/*/cgroup.procs; do mkdir "${c%/cgroup.procs}$group"; done
fi
cat >kubelet.yaml <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix://$dir/containerd.sock
cgroupDriver: cgroupfs
cgroupRoot: $group
failSwapOn: false
failCgroupV1: false
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: $dir/resolv.conf
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
podLogsDir: $dir/pods
evictionHard: {memory.available: 100Mi, nodefs.available: 1%, imagefs.available: 1%}
imageGCHighThresholdPercent: 100
EOF
kubelet --kubeconfig=kubeconfig --config=kubelet.yaml --root-dir="$dir/kubelet" --cert-dir="$dir/kubelet-certs" --hostname-override=$name --node-ip="$address" >logs/kubelet 2>&1 &
kube-proxy --kubeconfig=kubeconfig --proxy-mode=nftables --hostname-override=$name --conntrack-max-per-core=0 >logs/proxy 2>&1 &
until kubectl --kubeconfig kubeconfig wait --for=condition=Ready node/$name --timeout=10s >/dev/null 2>&1; do sleep 0.5; done
touch ready
while :; do wait; sleep 3600; done
