"""Every command and route: how `tools/bench commands` measures it, or why it does not.

A word in braces is one of `Scene.words` in command_scene.py.
"""

from collections.abc import Collection
from dataclasses import dataclass

from command_costs import Job


@dataclass(frozen=True)
class Command:
    """A command line. It runs on the server n1, unless it names a file or another data directory."""

    line: str
    job: Job = Job.ANSWER
    exit_codes: tuple[int, ...] = (0,)


@dataclass(frozen=True)
class Request:
    """A request to n1, for the route with that name in `API`."""

    route: str
    # What follows the route's path.
    query: str = ""
    job: Job = Job.ANSWER
    body: str = ""
    status: int = 200
    # For a stream without an end: the answer is complete with the line that follows this one.
    until: str = ""


# These build the cluster and its backup, so each runs once.
SEED = Command("import {export} --seed --name n1 --address {address}", Job.DATA)
JOIN_SERVER = Command("join {invitation} --timeout 10m --data-dir {folder}/n2", Job.DATA)
JOIN_WORKER = Command("join {invitation} --worker --data-dir {folder}/w1")
BACKUP = Command("backup {backup} --key-file {key}", Job.DATA)
STEPS = [SEED, JOIN_SERVER, JOIN_WORKER, BACKUP]

COMMANDS = [
    # The running cluster
    Command("status"),
    Command("status --data-dir {folder}/w1"),
    Command("health", exit_codes=(1,)),
    Command("nodes"),
    Command("doctor", exit_codes=(0, 1)),
    Command("what-if fail n2"),
    Command("what-if lose-zone 1", exit_codes=(3,)),
    Command("token list"),
    Command("user list"),
    Command("images list"),
    Command("volume list"),
    Command("config"),
    Command("get"),
    Command("policy show"),
    Command("rollout"),
    Command("provider"),
    Command("agent-options"),
    Command("incidents --since 1h"),
    Command("ui"),
    Command("add-node"),
    # Previews of changes
    Command("leave --dry-run"),
    Command("remove-node w2 --dry-run"),
    Command("role n3 worker --dry-run"),
    Command("maintenance enter n2 --dry-run"),
    Command("set voters=5 --dry-run"),
    Command("unset voters --dry-run"),
    Command("recover --dry-run", exit_codes=(3,)),
    # The log whose oldest trouble is still open
    Command("status --file {log}"),
    Command("status --at {moment} --file {log}"),
    Command("status --file {export}", Job.DATA),
    Command("nodes --at {moment} --file {log}"),
    Command("incidents --since 1h --file {log}"),
    Command("incidents {incident} --file {log}"),
    Command("incidents --file {log}"),
    Command("events -n 20 --file {log}"),
    Command("events --since 1h --file {log}"),
    Command("events --graph -n 50 --file {log}"),
    Command("events --type cluster.formed --file {log}"),
    Command("events --node {departed} --file {log}"),
    Command("show {moment} --file {log}"),
    Command("diff HEAD~100 HEAD --file {log}"),
    Command("blame --file {log}"),
    Command("blame nodes.n2 --file {log}"),
    Command("why ha --file {log}"),
    Command("why leader --file {log}"),
    Command("why endpoints --file {log}"),
    Command("why policy --file {log}"),
    Command("why n2 --file {log}"),
    Command("why {departed} --file {log}"),
    Command("bisect --expect nodes.n3.datastoreRole=voter --file {log}"),
    Command("bisect --expect ha.canLose>=1 --scan HEAD~500.. --file {log}"),
    Command("timeline --range HEAD~500.. --file {log}"),
    Command("export - --range HEAD~500.. --file {log}"),
    # All of the data
    Command("replay", Job.DATA),
    Command("verify --cluster", Job.DATA),
    Command("export -", Job.DATA),
    Command("import {export} {new}", Job.DATA),
    Command("bundle -", Job.DATA),
    Command("repair --data-dir {folder}/stopped", Job.DATA),
    Command("restore {backup} --key-file {key} --rehearsal --address {address} --data-dir {new}", Job.DATA),
    # The objects
    Command("datastore status"),
    Command("datastore credentials {new}"),
    Command("datastore export -", Job.DATA),
    # The program alone
    Command("version"),
    Command("help"),
    Command("completion bash"),
]

REQUESTS = [
    # The agent
    Request("live"),
    Request("ready"),
    Request("healthy"),
    Request("version"),
    Request("metrics"),
    Request("options"),
    Request("waiting"),
    Request("observation"),
    # The cluster's state
    Request("status"),
    Request("nodes"),
    Request("health"),
    Request("endpoints"),
    Request("whatIf", "?suppose=remove&node=n3"),
    Request("drainPlan", "?suppose=remove&node=n3"),
    Request("policy"),
    Request("tokens"),
    Request("datastore"),
    Request("backup"),
    Request("recoveryPlan"),
    Request("apiServers"),
    # Its history
    Request("events", "?limit=20"),
    Request("events", "?node={departed}"),
    Request("log"),
    Request("digests"),
    Request("replica"),
    Request("replicas"),
    Request("pageLink"),
    Request("page", "/"),
    Request("pageEvents", "?after={events}", until="event: incidents"),
    # Questions of other nodes
    Request("membershipState"),
    Request("membership"),
    Request("invitationProof", "?id=unknown", status=403),
    Request("role"),
    Request("reach", body='{"targets": []}'),
    Request("diskTrial"),
    Request("holdings"),
    Request("settingFiles"),
    Request("nodeSettings"),
    Request("skew", "?release=1.36.0"),
    Request("ca"),
    Request("rebootRequired"),
    Request("installing"),
    Request("microK8sHealth"),
    # Features
    Request("quorumNews"),
    Request("isStarved"),
    Request("survey", body="[]"),
    Request("grants"),
    Request("ports"),
    Request("fitness", "?address=192.0.2.9"),
    Request("ranges"),
    Request("probePeer"),
    Request("probesAnswer"),
    Request("encryptionObstacle"),
    Request("volumeList"),
    Request("volumeTrace", "?volume=pvc-00000000-0000-4000-8000-000000000000&node=n2"),
    Request("claims", "?node=n2"),
    Request("volumeStake", "?node=n2"),
    Request("volumeInventory"),
]

CHANGES = "changes the cluster or the node"
KUBERNETES = "needs real Kubernetes, and no benchmark has it"


def measured_by(benchmark: str) -> str:
    return f"needs real Kubernetes; see tools/bench {benchmark}"


UNMEASURED_COMMANDS = {
    CHANGES: [
        "datastore copy",
        "datastore import",
        "fence",
        "history forget",
        "maintenance exit",
        "rejoin",
        "reset",
        "token revoke",
    ],
    KUBERNETES: [
        "disable",
        "enable",
        "images remove",
        "kubernetes certificates",
        "kubernetes flags",
        "kubernetes restart",
        "kubernetes rotate-ca",
        "kubernetes rotate-secrets-key",
        "kubernetes start",
        "kubernetes status",
        "kubernetes stop",
        "kubernetes upgrade",
        "reboot",
        "restart",
        "start",
        "stop",
        "upgrade",
        "user add",
        "user revoke",
    ],
    measured_by("cluster"): ["init"],
    measured_by("history"): ["history list", "kubectl", "undo"],
    measured_by("applications"): ["images import"],
    measured_by("volumes"): ["volume move", "volume restore"],
    "is a part of volume move": ["copy-folder", "digest-folder"],
    "runs until it is stopped; see tools/bench idle, restart and proxy": ["agent", "apiserver-proxy"],
    "only starts another project's program": ["ctr", "helm"],
    "is a part of verify --cluster": ["examine-log"],
}

UNMEASURED_ROUTES = {
    "is a part of join": ["admit", "forecast", "join"],
    "is a part of add-node, backup or config": ["configUser", "invite", "recordBackup"],
    CHANGES: [
        "acceptLoss",
        "adoptCA",
        "alerts",
        "arbiter",
        "changePolicy",
        "changeRole",
        "comeback",
        "commands",
        "depart",
        "discardOwnSettingFiles",
        "discardSettingFiles",
        "fence",
        "forget",
        "inviteLostNode",
        "keepBackupKey",
        "leave",
        "maintenance",
        "microK8sJoin",
        "microK8sOldJoin",
        "microK8sSign",
        "promise",
        "recordIncompleteBackup",
        "recover",
        "rejoin",
        "remove",
        "renew",
        "replaceDatastore",
        "revoke",
        "rollOut",
        "rotateCA",
        "serverNotice",
        "stops",
        "storeSettingFile",
        "succession",
        "takeOver",
        "takeStep",
    ],
    KUBERNETES: [
        "addUser",
        "archiveBlocks",
        "archiveFiles",
        "areVolumesUnchanged",
        "awaitVolumes",
        "challenge",
        "changeComponents",
        "checkRollout",
        "completePrograms",
        "components",
        "drain",
        "fetchKubectl",
        "flags",
        "policyVerdict",
        "revokeUser",
        "settingFile",
        "testify",
        "tool",
        "tryEncryptedPort",
        "withdraw",
        "withdrawPods",
    ],
    measured_by("cluster"): ["certificate", "program"],
    measured_by("history"): ["undo", "updateArchive"],
    measured_by("applications"): ["guardPod", "policyRules", "tarball"],
    measured_by("volumes"): [
        "backUp",
        "changeVolumes",
        "volume",
        "volumeChanges",
        "volumeDigest",
        "volumeJob",
        "volumePlace",
    ],
}


def gaps(commands: Collection[str], routes: Collection[str]) -> list[str]:
    """Returns a sentence for each difference between these lists and what muster has."""

    def name(command: Command) -> str:
        return next((name for name in commands if f"{command.line} ".startswith(f"{name} ")), command.line)

    measured_commands = {name(command) for command in STEPS + COMMANDS}
    measured_routes = {request.route for request in REQUESTS}
    return [
        *_gaps("command", set(commands), measured_commands, UNMEASURED_COMMANDS),
        *_gaps("route", set(routes), measured_routes, UNMEASURED_ROUTES),
    ]


def _gaps(kind: str, existing: set[str], measured: set[str], reasons: dict[str, list[str]]) -> list[str]:
    excused = {name for names in reasons.values() for name in names}
    faults = {
        "is neither measured nor listed with a reason": existing - measured - excused,
        "does not exist": (measured | excused) - existing,
        "is measured, and also listed with a reason": measured & excused,
    }
    return [f"the {kind} `{name}` {fault}" for fault, names in faults.items() for name in sorted(names)]
