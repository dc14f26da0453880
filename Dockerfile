# One autoradio node. See docs/operating/containers.md.

# A release replaces this stage with --build-context build=FOLDER, where FOLDER/out/ARCHITECTURE is an unpacked tarball.
FROM docker.io/library/rust:1.100-bookworm AS build
ARG TARGETARCH
WORKDIR /src
COPY . .
# The commit that --version reports. The build context has no .git.
ARG BUILD_COMMIT
RUN cargo build --profile dist --locked --bins -p autoradio-node -p radioctl \
    && install -D --strip -t "/out/$TARGETARCH/usr/bin" target/dist/autoradio-node target/dist/radioctl
RUN scripts/build-manual "/out/$TARGETARCH/usr/share/autoradio/manual"

FROM docker.io/library/debian:bookworm-slim
# The programs that the Debian package recommends. A node runs without them, but then cannot transcode.
ARG OPTIONAL_PACKAGES="ffmpeg icecast2 liquidsoap"
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        ca-certificates iproute2 tini tzdata $OPTIONAL_PACKAGES \
    && rm -rf /var/lib/apt/lists/*
# The user id is fixed, so that a volume stays usable with later images.
RUN groupadd --gid 10001 autoradio \
    && useradd --uid 10001 --gid autoradio --home-dir /var/lib/autoradio --shell /usr/sbin/nologin autoradio \
    && install -d -o autoradio -g autoradio -m 0750 \
        /var/lib/autoradio /var/lib/autoradio-join /var/log/autoradio /run/autoradio
ARG TARGETARCH
COPY --from=build /out/$TARGETARCH/usr/ /usr/
COPY scripts/container-entrypoint /usr/bin/

USER 10001:10001
VOLUME /var/lib/autoradio
# Port 2380 is left out, so that --publish-all does not publish it. Only the other nodes need it.
EXPOSE 53/udp 53 80 443 1935 8000 8001
# Exit code 8 means that the cluster works, but has a problem such as another node's failure.
HEALTHCHECK --interval=10s --start-period=1m CMD radioctl status >/dev/null || [ $? -eq 8 ]
# tini reaps orphaned processes, and passes signals to the daemon.
ENTRYPOINT ["tini", "--", "container-entrypoint"]
