# The image for the Compose and Kubernetes examples in docs/deployment.md. In the project's root:
#
#     npm pack && docker build -t kv -f examples/Dockerfile .
FROM node:24-slim

# The root must hold exactly one package.
COPY kv-*.tgz /tmp/
RUN npm install --global --ignore-scripts "$(ls /tmp/kv-*.tgz)" \
  && npm cache clean --force \
  && install -d -o node -g node /data

USER node
ENV KV_NODE_DATA_DIR=/data KV_NODE_LISTEN=0.0.0.0:7400
# Clients, peers and HTTP.
EXPOSE 7400 8400 9400
CMD ["kv", "node", "start"]
