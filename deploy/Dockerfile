# Builds the image of a d-engine node from this checkout:
#
#   docker build -f deploy/Dockerfile -t d-engine .
FROM node:26-slim AS build
WORKDIR /src
COPY . .
RUN npm ci
RUN mkdir /archives && npm pack --pack-destination /archives
RUN npm install --prefix /opt/d-engine --no-audit --no-fund /archives/*.tgz

FROM node:26-slim
COPY --from=build /opt/d-engine /opt/d-engine
RUN ln -s /opt/d-engine/node_modules/.bin/d-engine /usr/local/bin/d-engine
# A new named volume inherits the owner of its mount point. Without these directories, it would belong to root.
RUN install -d -o node -g node -m 0700 /var/lib/d-engine /var/lib/d-engine-backups
USER node
ENV NODE_ENV=production
ENV D_ENGINE__SERVER__DATA_DIR=/var/lib/d-engine
# [::] accepts IPv4 and IPv6, and also works where IPv6 is disabled.
ENV D_ENGINE__CLUSTER__LISTEN_ADDRESS=[::]:9081
ENV D_ENGINE__SERVER__ADMIN_LISTEN_ADDRESS=[::]:9091
VOLUME /var/lib/d-engine
EXPOSE 9081 9091
# Check liveness, not readiness, because a node that waits for the other members is healthy.
# The start period is long because a node opens its ports only after it has read its log.
HEALTHCHECK --interval=10s --timeout=5s --start-period=10m --retries=3 \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9091/health/live').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"]
# Run without a shell, so that SIGTERM reaches the node and it can hand over its leadership.
ENTRYPOINT ["d-engine"]
CMD ["start"]
