#!/usr/bin/env bash
# Prints a directory with Helm and the control plane of Kubernetes, for .ci/nightly kubernetes. Debian has neither, so
# micromamba installs them from conda-forge, once.
set -euo pipefail
cd "$(dirname "$0")/.."

prefix=$PWD/bin/kubernetes
if [ ! -x "$prefix/bin/kube-apiserver" ] || [ ! -x "$prefix/bin/helm" ]; then
	command -v micromamba >/dev/null || { echo 'micromamba is not installed' >&2; exit 1; }
	rm -rf "$prefix"
	micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4 etcd >&2
fi
echo "$prefix/bin"
