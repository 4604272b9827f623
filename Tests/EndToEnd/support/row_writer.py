"""Inserts rows into PostgreSQL until its standard input ends, and prints each commit.

usage: row_writer.py ADDRESS FIRST-ROW, with the password in PGPASSWORD and psycopg2 in PYTHONPATH
"""

import importlib
import itertools
import select
import sys
import time

INSERT = """
insert into numbers values (%s)
returning left(pg_walfile_name(pg_current_wal_lsn()), 8), rtrim(pg_read_file('/etc/hostname'), E'\\n')
"""
# A machine without power closes no connection, so the client has to notice its silence.
OPTIONS = "user=postgres connect_timeout=2 keepalives_idle=2 keepalives_interval=1 tcp_user_timeout=4000"


def write(address: str, first: int) -> None:
    psycopg = importlib.import_module("psycopg2")
    connection = None
    for number in itertools.count(first):
        if select.select([sys.stdin], [], [], 0.2)[0]:
            return
        try:
            connection = connection or psycopg.connect(f"host={address} {OPTIONS}")
            with connection, connection.cursor() as cursor:
                cursor.execute(INSERT, [number])
                timeline, pod = cursor.fetchone()
            print(number, time.monotonic(), int(timeline, 16), pod, flush=True)
        except psycopg.Error:
            connection = None


if __name__ == "__main__":
    write(sys.argv[1], int(sys.argv[2]))
