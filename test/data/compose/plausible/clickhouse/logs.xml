<clickhouse><logger><level>warning</level></logger></clickhouse>
