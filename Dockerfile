# Builds the container image in one of two ways. (Release images come from tools/package/image, which does not need Docker.) To
# package an existing binary (target/release/quorumscale), which takes seconds:
#
#   docker build --target prebuilt -t quorumscale .
#
# To build from source:
#
#   docker build -t quorumscale --build-arg QUORUMSCALE_COMMIT="$(git rev-parse HEAD)" .
#
# The commit is optional. It is only used by "quorumscale version".
#
# The server runs as an unprivileged user, needs no capabilities, and writes only to /var/lib/quorumscale and
# /run/quorumscale. Everything else can be read-only (see docker-compose.yml).
#
# BASE can be any image of Debian 12 or later, or of an equally recent Ubuntu. TAILSCALE supplies the tailscaled that the
# ingress of Funnel and applications runs.
ARG BASE=debian:bookworm-slim
ARG TAILSCALE=tailscale/tailscale:v1.102.5

FROM ${TAILSCALE} AS tailscale

FROM ${BASE} AS runtime
COPY --from=tailscale /usr/local/bin/tailscaled /usr/local/bin/
COPY --from=tailscale /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# An empty volume inherits the ownership of these directories.
RUN install -d -m 700 -o 65532 -g 65532 /var/lib/quorumscale /run/quorumscale /etc/quorumscale /etc/quorumscale/cluster
# For Headscale's compose files. A tmpfs belongs to root, and inherits only the mode of its directory.
RUN install -d -m 700 -o 65532 -g 65532 /var/lib/headscale && install -d -m 1777 /run/headscale && mkdir /ko-app && \
    ln -s /usr/local/bin/quorumscale /usr/local/bin/headscale && ln -s /usr/local/bin/quorumscale /ko-app/headscale
USER 65532:65532
VOLUME /var/lib/quorumscale
# Without a configuration file, this makes the server listen on all addresses and keep its data in the volume.
ENV QUORUMSCALE_IN_CONTAINER=true
ENTRYPOINT ["quorumscale"]
CMD ["serve"]

FROM runtime AS prebuilt
COPY target/release/quorumscale /usr/local/bin/quorumscale
RUN if grep -qF 'This console was built without its npm packages.' /usr/local/bin/quorumscale; then \
      echo "the binary lacks the console's policy editor: install Node.js and npm, and build it again" >&2; exit 1; \
    fi

FROM rust:1.100-bookworm AS build
# Node.js builds the console's policy editor.
COPY --from=node:26-bookworm-slim /usr/local /opt/node
ENV PATH=$PATH:/opt/node/bin QUORUMSCALE_CONSOLE_BUNDLE=required
WORKDIR /src
COPY . .
# The build context does not include .git, so the commit has to be passed in.
ARG QUORUMSCALE_COMMIT=
ARG QUORUMSCALE_BUILD_TIME=
RUN cargo build --release --locked && tools/package/notices >third-party-notices

FROM runtime
COPY --from=build /src/target/release/quorumscale /usr/local/bin/quorumscale
COPY --from=build /src/LICENSE /src/third-party-notices /usr/share/doc/quorumscale/
