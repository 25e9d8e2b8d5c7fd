# Every image from source alone, where a registry can be reached:
#
#   docker build -f .docker/Dockerfile --target server  -t assay-server:dev .
#   docker build -f .docker/Dockerfile --target harness -t assay-harness:dev .
#
# `.docker/build-images` does this, or does without a registry. Only what the classic builder knows too.
ARG RUST=rust:1-bookworm
ARG DEBIAN=debian:bookworm-slim

FROM ${RUST} AS build
WORKDIR /src
COPY . .
# With a target named, the flags leave build scripts and procedural macros alone: those cannot be static.
RUN RUSTFLAGS="-C target-feature=+crt-static" CARGO_TARGET_DIR=/target \
    cargo build --release --locked --package assay --package assay-server --target "$(rustc -vV | sed -n 's/^host: //p')" \
    && mkdir /out && cp /target/*/release/assay /target/*/release/assay-server /out/ \
    && strip --strip-debug /out/assay /out/assay-server \
    && .ci/licences/collect.py /out/licences

FROM scratch AS server
COPY --from=build /out/licences /usr/share/doc/assay
COPY --from=build /out/assay-server /assay-server
ENTRYPOINT ["/assay-server"]

FROM ${DEBIAN} AS harness
RUN apt-get update -q && apt-get install -qy --no-install-recommends iptables && rm -rf /var/lib/apt/lists/*
COPY --from=build /out/licences /usr/share/doc/assay
COPY --from=build /out/assay /usr/local/bin/assay
ENTRYPOINT ["/usr/local/bin/assay"]
