version: "3.9"
services:
    proxy:
        image: nginx:alpine
        ports:
            - target: 80
              published: 80
              protocol: tcp
            - "443:443"
        volumes:
            - type: bind
              source: ./nginx.conf
              target: /etc/nginx/nginx.conf
              read_only: true
            - ./conf.d:/etc/nginx/conf.d:ro
            - $PWD/htpasswd:/etc/nginx/.htpasswd:ro
        networks: [front, back]
        depends_on: [app]
        restart: on-failure:5
    app:
        image: traefik/whoami
        scale: 3
        networks:
            back:
                aliases:
                    - app.internal
    outsider:
        image: traefik/whoami
        networks: [front]
networks:
    front:
    back:
        internal: true
