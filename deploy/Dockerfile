# The image of a node, which also runs every other command. In a clone or an unpacked release:
#
#     docker build -t kv -f deploy/Dockerfile .

FROM node:26-slim AS build
WORKDIR /src
COPY package*.json ./
# A release has no lock file and no sources, because it is already built.
# Every native addon comes prebuilt, so no install script has to run.
RUN if [ -f package-lock.json ]; then npm ci --ignore-scripts; \
  else npm pkg delete devDependencies && npm install --ignore-scripts; fi
COPY . .
RUN if [ -f tsconfig.build.json ]; then npm run build && npm prune --omit=dev --ignore-scripts; fi
# The image's user must be able to read the files, whatever the umask of the clone.
RUN mkdir /opt/kv \
  && mv LICENSE THIRD_PARTY_NOTICES.md package.json oclif.manifest.json bin dist node_modules /opt/kv \
  && chmod -R a+rX,go-w /opt/kv

FROM node:26-slim
COPY --from=build /opt/kv /opt/kv
RUN ln -s /opt/kv/bin/run.js /usr/local/bin/kv && install -d -o 1000 -g 1000 -m 0750 /data
# A number, so that Kubernetes can verify that it is not root.
USER 1000:1000
# [::] accepts IPv4 too, also on a kernel without IPv6. A node or router that listens there needs a
# certificate, or else KV_INSECURE=true.
ENV KV_NODE_DATA_DIR=/data KV_NODE_LISTEN=[::]:7400 KV_ROUTER_LISTEN=[::]:7400
VOLUME /data
# Clients, peers, and HTTP for metrics and probes.
EXPOSE 7400 8400 9400
HEALTHCHECK --interval=15s --timeout=10s --start-period=1m CMD ["kv", "node", "health"]
# The node runs as PID 1, and drains on SIGTERM.
ENTRYPOINT []
CMD ["kv", "node", "start"]
