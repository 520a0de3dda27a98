"""Splits a bill, and fails for 0 people."""

from flask import Flask

app = Flask(__name__)


@app.get("/split/<int:people>")
def split(people: int) -> str:
    return str(60 // people)
