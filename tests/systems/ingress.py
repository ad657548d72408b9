"""A real ingress controller, Traefik, which runs beside the cluster and reads its Ingress objects."""

from place import Place
from shell import apply, sh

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


def certify(place: Place, *hosts: str) -> None:
    """Makes tls.key, tls.crt and ca.crt; the pod for jobs gets the last as /ca.crt."""
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90"
    names = ",".join(f"DNS:{host}" for host in hosts)
    sh(f"{new} -subj /CN=authority -keyout ca.key -out ca.crt")
    extensions = f"-addext 'subjectAltName={names}' -addext basicConstraints=CA:FALSE"
    sh(f"{new} -subj /CN=gateway -CA ca.crt -CAkey ca.key {extensions} -keyout tls.key -out tls.crt")
    place.in_pod(f"echo '{sh('cat ca.crt')}' > /ca.crt")
