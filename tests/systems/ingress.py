"""A real ingress controller, Traefik, which runs beside the cluster and reads its Ingress objects."""

from gateway import Gateway
from shell import apply

# The address at which pods reach the network namespace of `drill`.
ADDRESS = "10.244.0.1"
CLASS = "traefik"


def start(gateway: Gateway) -> None:
    kind = {"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass"}
    apply(kind | {"metadata": {"name": CLASS}, "spec": {"controller": "traefik.io/ingress-controller"}})
    gateway.site.start(
        "traefik",
        "traefik",
        "--global.checkNewVersion=false",
        "--providers.kubernetesIngress",
        f"--entryPoints.web.address={ADDRESS}:80",
        f"--entryPoints.websecure.address={ADDRESS}:443",
        "--entryPoints.websecure.http.tls",
    )


def add_host(gateway: Gateway, host: str) -> None:
    gateway.in_pod(f"echo {ADDRESS} {host} >> /etc/hosts")
