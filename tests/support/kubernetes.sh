# Runs a Kubernetes control plane for tests: etcd, kube-apiserver and kube-controller-manager. There is no scheduler or
# kubelet, so pods stay pending. Source this file after lib.sh; don't run it.
#
#   kubernetes_install
#   kubernetes_isolate "$0" "$@"
#   kubernetes_start "$work/kubernetes"
# shellcheck shell=bash disable=SC2154

kubernetes_version=1.34.3
etcd_version=3.4.16
helm_version=4.2.0

kubernetes_pids=()

# Installs Kubernetes, kubectl, etcd and Helm from conda-forge unless they are cached, and adds them to the PATH.
kubernetes_install() {
  local prefix=$cache_dir/kubernetes-$kubernetes_version-etcd-$etcd_version-helm-$helm_version
  mkdir -p "$cache_dir"
  (
    flock 9
    [ -e "$prefix/installed" ] || kubernetes_download "$prefix"
  ) 9>"$prefix.lock"
  # bin/ also contains the tools of dependencies, which must not hide the system's.
  export PATH=$prefix/pinned:$PATH
}

kubernetes_download() {
  local program
  have openssl || apt_install openssl
  say "Kubernetes, etcd and Helm need about 700 MB"
  conda_install "$1" "kubernetes-server=$kubernetes_version" "kubernetes-client=$kubernetes_version" \
    "etcd=$etcd_version" "kubernetes-helm=$helm_version"
  mkdir "$1/pinned"
  for program in etcd helm kube-apiserver kube-controller-manager kubectl; do
    ln -s "../bin/$program" "$1/pinned/"
  done
  touch "$1/installed"
}

# kubernetes_isolate SCRIPT ARGUMENT...: restarts the script in a network namespace that has only loopback, and in a PID
# namespace, so that no process outlives it even if it is killed. Returns if the script is already running there.
# Download everything first.
kubernetes_isolate() {
  [ -z "${QUORUMSCALE_KUBERNETES_ISOLATED:-}" ] || return 0
  export QUORUMSCALE_KUBERNETES_ISOLATED=1
  # The extra shell is PID 1, which ignores most signals and reaps orphans.
  exec "$root/tools/isolated" unshare --pid --fork --kill-child --mount-proc bash -c '"$@"; exit' bash "$@"
}

# kubernetes_start DIRECTORY: starts the control plane on 127.0.0.1:6443 and exports an administrator's KUBECONFIG. The
# directory receives the data, the logs and the API server's certificate (certs/apiserver.crt).
kubernetes_start() {
  local dir=$1 token
  local etcd=http://127.0.0.1:2379 etcd_peer=http://127.0.0.1:2380 server=https://127.0.0.1:6443
  [ -n "${QUORUMSCALE_KUBERNETES_ISOLATED:-}" ] || die "call kubernetes_isolate before kubernetes_start"
  mkdir -p "$dir"
  export KUBECONFIG=$dir/kubeconfig KUBECACHEDIR=$dir/cache
  export HELM_CACHE_HOME=$dir/helm HELM_CONFIG_HOME=$dir/helm HELM_DATA_HOME=$dir/helm

  token=$(openssl rand -hex 16)
  echo "$token,admin,1,system:masters" >"$dir/tokens.csv"
  openssl genrsa -out "$dir/service-accounts.key" 2048 2>/dev/null
  {
    kubectl config set-cluster test --server "$server" --certificate-authority "$dir/certs/apiserver.crt"
    kubectl config set-credentials admin --token "$token"
    kubectl config set-context test --cluster test --user admin
    kubectl config use-context test
  } >/dev/null

  kubernetes_spawn "$dir" etcd --data-dir "$dir/etcd" --listen-client-urls "$etcd" --advertise-client-urls "$etcd" \
    --listen-peer-urls "$etcd_peer" --initial-advertise-peer-urls "$etcd_peer" --initial-cluster "default=$etcd_peer"
  # The watch cache needs progress notifications that this version of etcd lacks. With it, new watches time out.
  kubernetes_spawn "$dir" kube-apiserver --etcd-servers "$etcd" --bind-address 127.0.0.1 --secure-port 6443 \
    --advertise-address 127.0.0.1 --endpoint-reconciler-type none --cert-dir "$dir/certs" \
    --token-auth-file "$dir/tokens.csv" --authorization-mode RBAC --allow-privileged \
    --service-account-key-file "$dir/service-accounts.key" \
    --service-account-signing-key-file "$dir/service-accounts.key" --service-account-issuer "$server" \
    --service-cluster-ip-range 10.96.0.0/16 --watch-cache=false
  kubernetes_await "$dir/kube-apiserver.log" get --raw /readyz

  kubernetes_spawn "$dir" kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --service-account-private-key-file "$dir/service-accounts.key" --root-ca-file "$dir/certs/apiserver.crt" \
    --flex-volume-plugin-dir "$dir/volume-plugins"
  # Pods are rejected until the controller manager has created this account.
  kubernetes_await "$dir/kube-controller-manager.log" get serviceaccount default
}

# Stops the control plane. Its data is disposable, so this skips the slow graceful shutdown.
kubernetes_stop() {
  [ ${#kubernetes_pids[@]} -gt 0 ] || return 0
  kill -KILL "${kubernetes_pids[@]}" 2>/dev/null || true
  wait "${kubernetes_pids[@]}" 2>/dev/null || true
  kubernetes_pids=()
}

# kubernetes_spawn DIRECTORY PROGRAM ARGUMENT...
kubernetes_spawn() {
  "${@:2}" >"$1/$2.log" 2>&1 &
  kubernetes_pids+=($!)
}

# kubernetes_await LOG ARGUMENT...: waits until kubectl succeeds with these arguments, or prints the log and fails.
kubernetes_await() {
  local deadline=$((SECONDS + 180))
  until kubectl --request-timeout 10s "${@:2}" >/dev/null 2>&1 </dev/null; do
    if [ "$SECONDS" -ge "$deadline" ] || ! kill -0 "${kubernetes_pids[-1]}" 2>/dev/null; then
      tail -n 20 "$1" >&2
      die "$(basename "$1" .log) did not start"
    fi
    sleep 0.5
  done
}
