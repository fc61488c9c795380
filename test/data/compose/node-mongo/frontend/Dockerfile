FROM node:22-alpine AS build
RUN mkdir /dist && echo '<h1>Todos</h1>' > /dist/index.html

FROM nginx:alpine
COPY --from=build /dist /usr/share/nginx/html
