answers: {80: nginx, 443: nginx}
# An absolute path is one of the node.
running:
  proxy:
    - has /etc/nginx/nginx.conf events && has /etc/nginx/conf.d/app.conf '$host' && has /etc/nginx/.htpasswd admin
    - reach app.internal:80 && reach outsider:80
  app: []
  outsider:
    - reach proxy:80
