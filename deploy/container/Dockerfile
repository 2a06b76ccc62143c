# One image that replaces a beanstalkd image, and also runs nodes, proxies and the tool. See docs/operations/containers.md.
#
#   docker build -f deploy/container/Dockerfile --build-arg CB_COMMIT=$(git rev-parse --short HEAD) -t coolbeans .
FROM debian:13-slim AS build
# With it, scripts/setup installs GCC and CMake, because Debian's are too old.
COPY --from=docker.io/mambaorg/micromamba:2.10.0 /bin/micromamba /usr/bin/
WORKDIR /coolbeans
COPY . .
ARG CB_COMMIT
RUN ./scripts/package

FROM debian:13-slim
COPY --from=build /coolbeans/build/packages/*.deb /packages/
# The uid is fixed because volumes outlive images. A new volume inherits the mode of its mount point, so any uid can
# use the usual places of a binlog. The services' files in /etc would only mislead the tool.
RUN groupadd --gid 999 coolbeans \
    && useradd --uid 999 --gid 999 --system --home-dir /var/lib/coolbeans --shell /usr/sbin/nologin coolbeans \
    && apt-get update \
    && apt-get install -y --no-install-recommends systemd-standalone-sysusers /packages/coolbeans*.deb \
    && install -d -m 1777 /data /binlog /var/lib/beanstalkd \
    && install -d -o 999 -g 999 -m 700 /var/lib/coolbeans/node /var/lib/coolbeans-proxy \
    && apt-get clean \
    && rm -r /packages /var/lib/apt/lists /etc/coolbeans
COPY deploy/container/bin/ /usr/bin/
# A checkout with a strict umask makes them unreadable for other users.
RUN cd /usr/bin && chmod 755 beanstalkd coolbeans-entrypoint coolbeans-healthcheck

ENV COOLBEANS_DATA_DIR=/data
# Clients are outside the container. A variable also reaches a command that replaces the entry point.
ENV COOLBEANS_DEFAULT_LISTEN=::
USER 999:999
VOLUME /data
EXPOSE 11300
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m CMD ["coolbeans-healthcheck"]
ENTRYPOINT ["coolbeans-entrypoint"]
CMD ["serve"]
