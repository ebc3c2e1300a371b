"""Serving the calls of csi.proto over gRPC. Each is a method of the same name, which returns the fields of its reply."""
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
from google.protobuf import descriptor_pb2, message_factory

from .calls import Message, Refusal, Reply, log
from .ready import Readiness

FILE = descriptor_pb2.FileDescriptorSet.FromString(Path(__file__).with_name("csi.desc").read_bytes()).file[0]
MESSAGES = {f".{name}": kind for name, kind in message_factory.GetMessages([FILE]).items()}
CONTROLLER_SERVICE, ONLINE_EXPANSION = 1, 1
THREADS = 256


class Identity:
    def __init__(self, name: str, version: str, endpoint: str, readiness: Readiness) -> None:
        self.name, self.version, self.endpoint, self.readiness = name, version, endpoint, readiness

    def GetPluginInfo(self, request: Message) -> Reply:
        return {"name": self.name, "vendor_version": self.version}

    def GetPluginCapabilities(self, request: Message) -> Reply:
        return {"capabilities": [{"service": {"type": CONTROLLER_SERVICE}}, {"volume_expansion": {"type": ONLINE_EXPANSION}}]}

    def Probe(self, request: Message) -> Reply:
        return {"ready": {"value": self.readiness.holds()}}

    def GetInfo(self, request: Message) -> Reply:
        return {"type": "CSIPlugin", "name": self.name, "endpoint": self.endpoint, "supported_versions": ["1.0.0"]}

    def NotifyRegistrationStatus(self, request: Message) -> Reply:
        log("the kubelet has registered the driver" if request.plugin_registered else f"the kubelet refuses the driver: {request.error}")
        return {}


def full_name(service: Any) -> str:
    return f"{'pluginregistration' if service.name == 'Registration' else FILE.package}.{service.name}"


def handler(implementation: object, method: Any) -> Any:
    def call(request: Message, context: Any) -> Message:
        try:
            return MESSAGES[method.output_type](**getattr(implementation, method.name)(request))
        except (Refusal, OSError) as failure:
            log(f"{method.name}: {failure}")
            context.abort(getattr(grpc.StatusCode, getattr(failure, "code", ""), grpc.StatusCode.INTERNAL), str(failure))

    return grpc.unary_unary_rpc_method_handler(call, MESSAGES[method.input_type].FromString, lambda reply: reply.SerializeToString())


def serve(sockets: list[str], *implementations: object) -> Any:
    """Start a server for the services that these objects implement."""
    server = grpc.server(ThreadPoolExecutor(THREADS))
    for service in FILE.service:
        for implementation in implementations:
            if hasattr(implementation, service.method[0].name):
                handlers = {method.name: handler(implementation, method) for method in service.method}
                server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(full_name(service), handlers)])
    for path in sockets:
        try:
            server.add_insecure_port(f"unix:{path}")
        except RuntimeError:
            raise OSError(f"cannot listen on {path}; its directory must exist, and the path must be shorter than 108 bytes") from None
    server.start()
    return server
