"""Splits a bill, and fails for 0 people."""

from django.http import HttpRequest, HttpResponse
from django.urls import path


def split(_request: HttpRequest, people: int) -> HttpResponse:
    return HttpResponse(str(60 // people))


urlpatterns = [path("split/<int:people>", split)]
