answers: {8004: python}
jobs: [migrate]
running:
  web:
    - has manage.py shop && test "$RELEASE" = dev
    - reach db:5432
  worker:
    - test "$CELERY_BROKER_URL" = redis://redis:6379/0 && reach redis:6379
  beat:
    - has /proc/1/cmdline beat
  db: []
  redis: []
