# One image for a local system, and for the chart of daos-csi (docs/setup/kubernetes.md). Its context is a folder with our Debian packages:
#
#   tools/build-packages.sh && podman build -f Containerfile -t daos build/packages
#
# BASE must be the distribution for which the packages were built. On Debian 12, their build needs tools/install-toolchain.sh first.
ARG BASE=debian:12
FROM $BASE
RUN --mount=type=bind,target=/packages cd /packages && apt-get update && \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        ./daos-client_*.deb ./daos-server_*.deb ./daos-s3_*.deb ./daos-csi_*.deb ./daos-dev_*.deb ./python3-daos_*.deb && \
    rm -rf /var/lib/apt/lists/* && mkdir -m 1777 /data && ln -sf ../proc/self/mounts /etc/mtab
ENV DAOS_AGENT_DRPC_DIR=/data/system/run/agent PATH=/usr/local/bin:/usr/sbin:/usr/bin
VOLUME /data
ENTRYPOINT ["/usr/share/daos/local-image.sh"]
