// Package deploy tests a release as an operator would run it: from its image, with the compose file
// in deploy/. Without a Docker engine, network namespaces run the same scenario. Run it with
// `.ci/nightly deploy`. That also follows the `docker run` commands of docs/run/INSTALL.md, always with a stand-in for Docker.
//
// `.ci/nightly kubernetes` runs the Helm chart and deploy/kubernetes.yaml with the control plane of Kubernetes, and a
// stand-in for its kubelets.
package deploy
