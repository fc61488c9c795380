answers: {8011: paperless}
running:
  broker: []
  db: []
  gotenberg: []
  webserver:
    - reach "$PAPERLESS_DBHOST:5432" && reach broker:6379 && reach gotenberg:3000
    - test "$PAPERLESS_OCR_LANGUAGES $PAPERLESS_TIKA_ENABLED" = 'tur ces 1'
    - test "$PAPERLESS_FILENAME_FORMAT" = '{{ created_year }}/{{ title }}'
