apiVersion: v2
name: daos-csi
description: Volumes for pods from a DAOS system outside of Kubernetes
version: 1.1.0
kubeVersion: ">=1.26.0-0"
