# Dockerfile - a program written with Engset as a container.
#
#   docker build -f examples/deploy/Dockerfile -t greeter .      in the folder of Engset's source
#   docker run --init -p 8080:8080 greeter
#   docker exec -it CONTAINER engset top PID                     without PID it lists the nodes
#
# --init: another program is PID 1, and waits for orphans. Engset waits for its own child programs, but not for
# processes that those leave behind.
FROM debian:12 AS build
RUN apt-get update && apt-get install -y --no-install-recommends \
    clang-19 gcc libc6-dev libdw-dev libjansson-dev libmicrohttpd-dev libpq-dev libsqlite3-dev libssl-dev \
    meson ninja-build node-llhttp pkg-config python3
COPY . /engset
RUN PREFIX=/usr /engset/scripts/install.sh
RUN mkdir -p /image/usr/bin /image/usr/lib && cp -L /usr/lib/*/libengset*.so.4 /image/usr/lib/ && \
    cp /usr/bin/engset /usr/bin/engset-observe /image/usr/bin/ && \
    cc -O2 -g /engset/examples/deploy/greeter.c $(pkg-config --cflags --libs engset-http) -o /image/usr/bin/greeter

FROM debian:12-slim
# Only the engset command needs these. For stored entities add libsqlite3-0 or libpq5.
RUN apt-get update && apt-get install -y --no-install-recommends libjansson4 libmicrohttpd12 libssl3 && \
    rm -rf /var/lib/apt/lists/*
COPY --from=build /image /
# Crash dumps go to the working directory: mount a volume there to keep them.
WORKDIR /tmp
USER 65532:65532
EXPOSE 8080
HEALTHCHECK --interval=10s --timeout=6s CMD ["greeter", "--probe", "8080", "/ready"]
ENTRYPOINT ["greeter"]
