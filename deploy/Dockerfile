# An image for masters, workers and commands. In a clone: docker build -f deploy/Dockerfile -t rockpool .
# Node is pinned, so that a new build of the same source behaves the same.
ARG NODE_IMAGE=node:26.15.1-bookworm-slim

FROM ${NODE_IMAGE} AS build
WORKDIR /build
COPY . .
RUN npm ci && npm pack --pack-destination /tmp

FROM ${NODE_IMAGE}
# curl logs in to HDFS by Kerberos.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates curl \
 && rm -rf /var/lib/apt/lists/*
COPY --from=build /tmp/rockpool-*.tgz /tmp/
RUN npm install --global --prefix /opt/rockpool /tmp/rockpool-*.tgz && rm /tmp/rockpool-*.tgz
RUN useradd --system --uid 10001 --create-home --home-dir /var/lib/rockpool rockpool \
 && install --directory --owner rockpool /srv/under /etc/rockpool-security
COPY deploy/entrypoint.sh /opt/rockpool/entrypoint.sh
ENV ALLUXIO_HOME=/var/lib/rockpool PATH=/opt/rockpool/bin:$PATH
USER rockpool
WORKDIR /var/lib/rockpool
VOLUME /var/lib/rockpool
EXPOSE 19998 19999 19200 29999 30000 39999
ENTRYPOINT ["sh", "/opt/rockpool/entrypoint.sh"]
CMD ["help"]
