name: blog

services:
  web:
    image: blog:${VERSION}
    build: .
    command: web
    environment:
      VERSION: ${VERSION}
      FAULT: ${FAULT:-}
    depends_on: [db]
    deploy:
      replicas: 2
      labels:
        shoal.http.host: blog.localhost
      update_config: { parallelism: 2, monitor: 2s }
  db:
    image: blog-db:11
    build: .
    command: db
    volumes: [posts:/data]
    deploy:
      placement:
        constraints: [node.hostname == w3]

volumes:
  posts:
