FROM node:22-alpine
ARG NODE_ENV=development
ENV NODE_ENV=${NODE_ENV}
WORKDIR /usr/src/app
RUN --mount=type=secret,id=npm_token grep -q token-example /run/secrets/npm_token && npm ci
COPY . .
CMD ["node", "server.js"]
