"""Does what shop.js does, with the hook for Python."""
import base64
import json

from google.protobuf.json_format import MessageToDict
from openfeature import api
from openfeature.contrib.hook.opentelemetry import TracingHook
from openfeature.evaluation_context import EvaluationContext
from openfeature.provider.in_memory_provider import InMemoryFlag, InMemoryProvider
from opentelemetry import trace
from opentelemetry.exporter.otlp.proto.common.trace_encoder import encode_spans
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

spans = InMemorySpanExporter()
provider = TracerProvider(resource=Resource({"service.name": "checkout"}))
provider.add_span_processor(SimpleSpanProcessor(spans))
tracer = provider.get_tracer("shop")
api.add_hooks([TracingHook()])


def with_hex_ids(part):
    return {k: base64.b64decode(v).hex() if k in ("traceId", "spanId", "parentSpanId") else v for k, v in part.items()}


for pricing in "off", "on":
    for dark in "off", "on":
        variants = {"new-pricing": pricing, "dark-mode": dark, "free-returns": "on"}
        api.set_provider_and_wait(InMemoryProvider({k: InMemoryFlag(v, {"on": True, "off": False}) for k, v in variants.items()}))
        client, context = api.get_client(), EvaluationContext("person-" + pricing)
        with tracer.start_as_current_span("POST /checkout", kind=trace.SpanKind.SERVER) as request:
            client.get_boolean_value("dark-mode", False, context)
            client.get_boolean_value("free-returns", False, context)
            with tracer.start_as_current_span("price"):
                if client.get_boolean_value("new-pricing", False, context):
                    request.set_status(trace.StatusCode.ERROR, "no price")
        traces = json.loads(json.dumps(MessageToDict(encode_spans(spans.get_finished_spans()))), object_hook=with_hex_ids)
        print(json.dumps({"pricing": pricing, "dark": dark, "traces": traces, "logs": {}}, separators=(",", ":")))
        spans.clear()
