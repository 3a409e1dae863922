# A node in a container. From the root of a checkout:
#
#   docker build --file deploy/Dockerfile --tag halley .
#   echo "operate $(openssl rand -hex 24)" >deploy/tokens
#   openssl rand -hex 32 >deploy/secret
#   docker run --publish 127.0.0.1:7070:7070 --volume halley:/data \
#       --volume "$PWD/deploy/tokens:/tokens:ro" --volume "$PWD/deploy/secret:/secret:ro" \
#       --env HALLEY_TOKENS=/tokens --env HALLEY_SECRET_FILE=/secret --stop-timeout 21600 halley
#
# With a folder from `halley cluster init`, mount it as /data, and pass
# --env HALLEY_CONFIG=/data/node.json. CMD names the data folder. The node uses the "data" of
# node.json only if that folder has its database and /data has none, and then says so.

FROM node:26-bookworm-slim AS package
WORKDIR /halley
COPY . .
RUN npm ci && mkdir /package && npm pack --pack-destination /package

FROM node:26-bookworm-slim
# Installed as anybody installs it: what the build needed stays behind.
RUN --mount=type=bind,from=package,source=/package,target=/package \
    npm install --global --no-audit --no-fund /package/halley-dht-*.tgz \
    && npm cache clean --force \
    && install --directory --owner=node --group=node --mode=0700 /data

# For the metric halley_build_info: --build-arg HALLEY_COMMIT="$(git rev-parse HEAD)"
ARG HALLEY_COMMIT=""
# Within the container's own network. Nobody else reaches it unless its port is published.
# HALLEY_TOKENS says which clients may do what, and HALLEY_SECRET_FILE which nodes may join. The
# node starts only with both, or with --insecure.
ENV HALLEY_COMMIT=$HALLEY_COMMIT HALLEY_HTTP=0.0.0.0:7070 NODE_ENV=production

# The user `node`, by number: so orchestrators see that it is not root.
USER 1000:1000
VOLUME /data
EXPOSE 4001 4001/udp 7070
# Without TLS or with it. The certificate does not name the container's loopback address.
HEALTHCHECK --interval=30s --timeout=5s --start-period=30s \
    CMD ["node", "-e", "process.env.NODE_TLS_REJECT_UNAUTHORIZED = 0; Promise.any(['http', 'https'].map((way) => fetch(way + '://127.0.0.1:7070/healthz'))).then(({ ok }) => process.exit(ok ? 0 : 1))"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["halley"]
CMD ["start", "--data", "/data", "--listen", "/ip4/0.0.0.0/tcp/4001"]
