"""The CSI driver, which gives volumes to the pods of Kubernetes. ../README.md has the design."""
