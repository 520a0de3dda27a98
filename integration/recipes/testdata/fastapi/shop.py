"""Splits a bill, and fails for 0 people."""

from fastapi import FastAPI

app = FastAPI()


@app.get("/split/{people}")
async def split(people: int) -> int:
    return 60 // people
