"""A real ingress controller, Traefik, which runs beside the cluster and reads its Ingress objects."""

from place import Place
from shell import apply

# Where pods reach the network of `drill`.
ADDRESS = "10.244.0.1"
CLASS = "traefik"


def start(place: Place) -> None:
    kind = {"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass"}
    apply(kind | {"metadata": {"name": CLASS}, "spec": {"controller": "traefik.io/ingress-controller"}})
    place.site.start(
        "traefik",
        "traefik",
        "--global.checkNewVersion=false",
        "--providers.kubernetesIngress",
        f"--entryPoints.web.address={ADDRESS}:80",
        f"--entryPoints.websecure.address={ADDRESS}:443",
        "--entryPoints.websecure.http.tls",
    )


def lead_here(place: Place, host: str) -> None:
    place.in_pod(f"echo {ADDRESS} {host} >> /etc/hosts")
