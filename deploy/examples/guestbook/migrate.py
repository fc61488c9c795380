"""Applies the files in migrations/ that the database has not seen: all of them, or none."""
from pathlib import Path

from database import transaction

with transaction() as db:
    db.execute("create table if not exists migrations (name text primary key)")
    for file in sorted(Path("migrations").glob("*.sql")):
        db.execute("insert into migrations values (%s) on conflict do nothing", [file.name])
        if db.rowcount == 1:
            print("applying", file.name)
            db.execute(file.read_text())
