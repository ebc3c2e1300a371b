"""csi.py PREFIX SOCKET CALL JSON: make one call of daos-csi, as a kubelet or a sidecar would, and print the reply."""
import json
import sys

import grpc
from google.protobuf import json_format


class Failed(Exception):
    pass


def call(prefix, socket, method_name, fields):
    """Returns the fields of the reply, or raises Failed with the code and the text."""
    if f"{prefix}/share/daos/csi" not in sys.path:
        sys.path.append(f"{prefix}/share/daos/csi")
    from daos_csi.server import FILE, MESSAGES, full_name
    service, method = next((service, method) for service in FILE.service for method in service.method if method.name == method_name)
    with grpc.insecure_channel(f"unix:{socket}", options=[("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]) as channel:
        try:
            reply = channel.unary_unary(f"/{full_name(service)}/{method_name}")(MESSAGES[method.input_type](**fields).SerializeToString())
        except grpc.RpcError as error:
            raise Failed(f"{error.code().name}: {error.details()}") from None
    return json_format.MessageToDict(MESSAGES[method.output_type].FromString(reply), preserving_proto_field_name=True)


if __name__ == "__main__":
    print(json.dumps(call(*sys.argv[1:4], json.loads(sys.argv[4]))))
