from contextlib import closing, contextmanager
from pathlib import Path

import psycopg2

PASSWORD = Path("/run/secrets/db_password").read_text().strip()


@contextmanager
def transaction():
    """Each transaction has its own connection, so none outlives a failover of the database."""
    connection = psycopg2.connect(host="db", user="postgres", password=PASSWORD, connect_timeout=5)
    with closing(connection), connection, connection.cursor() as cursor:
        yield cursor
