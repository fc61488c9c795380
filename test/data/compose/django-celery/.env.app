DEBUG=0
DATABASE_URL=postgres://shop:shop@db:5432/shop
CELERY_BROKER_URL="redis://redis:6379/0"
