from html import escape
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

from database import transaction

PAGE = """<!doctype html>
<h1>Guestbook</h1>
<form method="post"><input name="text" required> <button>Sign</button></form>
"""
BODY_BYTES_MAX = 2000


class Guestbook(BaseHTTPRequestHandler):
    def do_GET(self):
        with transaction() as db:
            db.execute("select text from entries order by id desc limit 100")
            entries = "".join(f"<p>{escape(text)}</p>\n" for (text,) in db)
        self.answer(200, {"Content-Type": "text/html; charset=utf-8"}, PAGE + entries)

    def do_POST(self):
        length = int(self.headers.get("Content-Length", 0))
        if not 0 < length <= BODY_BYTES_MAX:
            return self.send_error(400, f"expected a form of 1 to {BODY_BYTES_MAX} bytes")
        form = parse_qs(self.rfile.read(length).decode())
        with transaction() as db:
            db.execute("insert into entries (text) values (%s)", form.get("text", [""])[:1])
        self.answer(303, {"Location": "/"})

    def answer(self, status, headers, text=""):
        body = text.encode()
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 8000), Guestbook).serve_forever()
