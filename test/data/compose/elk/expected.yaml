answers: {9200: elasticsearch, 5601: kibana}
jobs: [setup]
running:
  elasticsearch:
    - has /usr/share/elasticsearch/config/certs/ca.crt authority
  logstash:
    - has /usr/share/logstash/pipeline/logstash.conf elasticsearch:9200 && reach elasticsearch:9200
  kibana: []
