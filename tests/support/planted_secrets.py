"""Made-up secrets, and the texts in which programs print them. `SECRET` stands for one."""

from random import Random
from string import ascii_letters, digits

# as kuberuntime_manager.go of older kubelets logs a container that cannot start
CONTAINER_SPEC = (
    "E0105 10:00:00.000000    1234 kuberuntime_manager.go:1256] container &Container{Name:api,Image:example.org/api:7,"
    "Command:[],Args:[SECRET],WorkingDir:,Ports:[]ContainerPort{},"
    "Env:[]EnvVar{EnvVar{Name:DATABASE,Value:SECRET,ValueFrom:nil,},},"
    "Resources:ResourceRequirements{Limits:ResourceList{},Requests:ResourceList{},Claims:[]ResourceClaim{},},} "
    "start failed in pod api-5d9c7b-x2x4z_shop(0b7d9cbb-0000-4000-8000-000000000000): ErrImagePull: not found"
)
URLS = (
    "https://ann:SECRET@host.example.org:3128",
    "https://ann:P@SECRET@host.example.org:3128",
    "https://ann@example.org:SECRET@host.example.org:3128",
    "https://CORP\\ann:SECRET@host.example.org:3128",
    "https://host.example.org/SECRET/k8s/v1.35/deb",
    "https://host.example.org/keys?expires=1&signature=SECRET",
)
LOG_LINES = (
    CONTAINER_SPEC,
    *(f'Get "{url}": connection refused' for url in URLS),
    "EnvVar{Name:DATABASE,Value:SECRET,ValueFrom:nil,},}",
    "Could not open file /var/lib/apt/lists/partial/host.example.org_SECRET_k8s_v1.35_deb_InRelease",
    "Authorization: Bearer SECRET",
    "invalid token eyJhbGciOiJS.eyJpc3MiOiJrdWJl.SECRET",
    "kubeadm join --token SECRET --certificate-key=SECRET",
    'FLAG: --oidc-client-secret="SECRET"',
    "--api-key=SECRET DB_PASSWORD=SECRET",
    'response: {"access_token": "SECRET"}',
    "+ DB_PASSWORD='SECRET!'",
    "+ curl -u admin:SECRET -H 'Authorization: Token SECRET' -H 'X-Vault-Token: SECRET'",
    "password: SECRET",
    "-----BEGIN PRIVATE KEY-----\nSECRET\n-----END PRIVATE KEY-----",
)


def made_up_secret(seed: object) -> str:
    random = Random(str(seed))  # noqa: S311 - reproducible
    return "".join(random.choices(ascii_letters + digits, k=random.randint(16, 40)))
