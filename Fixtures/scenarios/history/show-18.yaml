schemaVersion: 1
event:
  actor: token 0000000005
  commandId: 01a16be5126800000000000000000010
  data:
    clusterAddress: 10.0.0.5:25000
    failureDomain: '1'
    key: '0200000000000000000000000000000000000000000000000000000000000005'
    name: n5
    node: '0000000000000005'
    role: worker
    token: '0000000005'
    version: 0.7.0
  effect: n5 worker 10.0.0.5:25000 by token 0000000005 (0 uses left)
  hash: 5bfebaa5f0598e6b8c67d750207dbd047e23f298498673d9959c0c8f6124099c
  index: 18
  term: 2
  time: '2026-10-24T03:12:17Z'
  type: node.joined
causedBy:
- index: 17
  type: token.issued
  effect: 0000000005 for workers, 1 use, until 2026-10-24T04:12:16Z
  words: issued the join token of n5
ledTo: []
changes:
- path: nodes.count
  before: '4'
  after: '5'
- path: nodes.n5.address
  before: null
  after: 10.0.0.5:25000
- path: nodes.n5.datastoreRole
  before: null
  after: none
- path: nodes.n5.failureDomain
  before: null
  after: '1'
- path: nodes.n5.id
  before: null
  after: '0000000000000005'
- path: nodes.n5.joined
  before: null
  after: '2026-10-24T03:12:17.000Z'
- path: nodes.n5.key
  before: null
  after: '0200000000000000000000000000000000000000000000000000000000000005'
- path: nodes.n5.lostSince
  before: null
  after: 'no'
- path: nodes.n5.role
  before: null
  after: worker
- path: nodes.n5.state
  before: null
  after: active
- path: nodes.n5.suspectedSince
  before: null
  after: 'no'
- path: nodes.n5.token
  before: null
  after: '0000000005'
- path: nodes.n5.version
  before: null
  after: 0.7.0
- path: tokens.0000000005.admitted
  before: none
  after: n5
- path: tokens.0000000005.usesLeft
  before: '1'
  after: '0'
views:
- name: status
  before: "high-availability: yes\n  datastore master nodes: 10.0.0.1:19001 10.0.0.2:19001
    10.0.0.3:19001\n  datastore standby nodes: 10.0.0.4:19001\ncan lose: 1 more node
    (any of n1 n2 n3) \xB7 losing 2 of them stops the cluster \xB7 failure domain
    a holds 2 of 3 votes\nkubernetes: none (membership only)\n\n  NODE   ROLE      STATE
    \  DOMAIN   CONTACT   ADDRESS\n  n1     leader    ready   a        -         10.0.0.1:25000\n
    \ n2     voter     ready   b        -         10.0.0.2:25000\n  n3     voter     ready
    \  a        -         10.0.0.3:25000\n  n4     standby   ready   a        -         10.0.0.4:25000\n\n"
  after: "high-availability: yes\n  datastore master nodes: 10.0.0.1:19001 10.0.0.2:19001
    10.0.0.3:19001\n  datastore standby nodes: 10.0.0.4:19001\ncan lose: 1 more node
    (any of n1 n2 n3) \xB7 losing 2 of them stops the cluster \xB7 failure domain
    a holds 2 of 3 votes\nkubernetes: none (membership only)\n\n  NODE   ROLE      STATE
    \    DOMAIN   CONTACT   ADDRESS\n  n1     leader    ready     a        -         10.0.0.1:25000\n
    \ n2     voter     ready     b        -         10.0.0.2:25000\n  n3     voter
    \    ready     a        -         10.0.0.3:25000\n  n4     standby   ready     a
    \       -         10.0.0.4:25000\n  n5     worker    unknown   1        -         10.0.0.5:25000\n\n"
- name: nodes
  before: 'NAME   STATUS   ROLES           AGE   VERSION        DATASTORE   ADDRESS          FAILURE-DOMAIN   LAST-CONTACT

    n1     Ready    control-plane   17s   muster-0.7.0   voter       10.0.0.1:25000   a                -

    n2     Ready    control-plane   14s   muster-0.7.0   voter       10.0.0.2:25000   b                -

    n3     Ready    control-plane   10s   muster-0.7.0   voter       10.0.0.3:25000   a                -

    n4     Ready    control-plane   4s    muster-0.7.0   standby     10.0.0.4:25000   a                -

    '
  after: 'NAME   STATUS    ROLES           AGE   VERSION        DATASTORE   ADDRESS          FAILURE-DOMAIN   LAST-CONTACT

    n1     Ready     control-plane   17s   muster-0.7.0   voter       10.0.0.1:25000   a                -

    n2     Ready     control-plane   14s   muster-0.7.0   voter       10.0.0.2:25000   b                -

    n3     Ready     control-plane   10s   muster-0.7.0   voter       10.0.0.3:25000   a                -

    n4     Ready     control-plane   4s    muster-0.7.0   standby     10.0.0.4:25000   a                -

    n5     Unknown   <none>          0s    muster-0.7.0   <none>      10.0.0.5:25000   1                -

    '
- name: tokens
  before: 'ID           ROLES           USES LEFT   EXPIRES                STATE     ADMITTED   ISSUER

    0000000002   control-plane   0           2026-10-24T04:12:02Z   used up   n2         root@n1

    0000000003   control-plane   0           2026-10-24T04:12:06Z   used up   n3         root@n1

    0000000004   control-plane   0           2026-10-24T04:12:12Z   used up   n4         root@n1

    0000000005   worker          1           2026-10-24T04:12:16Z   active    <none>     root@n1

    '
  after: 'ID           ROLES           USES LEFT   EXPIRES                STATE     ADMITTED   ISSUER

    0000000002   control-plane   0           2026-10-24T04:12:02Z   used up   n2         root@n1

    0000000003   control-plane   0           2026-10-24T04:12:06Z   used up   n3         root@n1

    0000000004   control-plane   0           2026-10-24T04:12:12Z   used up   n4         root@n1

    0000000005   worker          0           2026-10-24T04:12:16Z   used up   n5         root@n1

    '
