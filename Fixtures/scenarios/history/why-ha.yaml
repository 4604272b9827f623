schemaVersion: 1
verdict:
- 'high-availability: yes'
- "can lose: 1 more node (any of n1 n2 n3) \xB7 losing 2 of them stops the cluster
  \xB7 failure domain a holds 2 of 3 votes"
- what can be lost has been so since index 21 (2026-10-24T03:12:20Z), as recorded
- 'high availability was lost at index 19 (2026-10-24T03:12:18Z) and was back at index
  21 (2026-10-24T03:12:20Z): for 12 s, counted from 2026-10-24T03:12:08Z'
- 'the loss at index 19 was recorded after 10 s of silence or more: n2 was out of
  contact that much earlier'
- before index 19 high availability was never lost, as recorded
chain:
- event:
    actor: n1
    commandId: '00000000000000000000000000000001'
    data:
      apiserverAddress: 10.0.0.1:16443
      cluster: '0000000000000007'
      clusterAddress: 10.0.0.1:25000
      datastoreAddress: 10.0.0.1:19001
      failureDomain: a
      key: '0200000000000000000000000000000000000000000000000000000000000001'
      name: n1
      node: '0000000000000001'
      role: control-plane
      version: 0.7.0
    effect: "cluster 0000000000000007 with n1 10.0.0.1:25000 \xB7 voters 0 \u2192
      1, can lose 0"
    hash: a2470841f13f5fca09c86e1f6cb3c60e2112098b650487618262264dc8aba94f
    index: 1
    term: 1
    time: '2026-10-24T03:12:00Z'
    type: cluster.formed
  words: n1 votes from here on
- event:
    actor: token 0000000003
    commandId: 01a16be4eb5800000000000000000006
    data:
      apiserverAddress: 10.0.0.3:16443
      clusterAddress: 10.0.0.3:25000
      datastoreAddress: 10.0.0.3:19001
      failureDomain: a
      key: '0200000000000000000000000000000000000000000000000000000000000003'
      name: n3
      node: '0000000000000003'
      role: control-plane
      token: '0000000003'
      version: 0.7.0
    effect: n3 control-plane 10.0.0.3:25000 by token 0000000003 (0 uses left)
    hash: 5d151a4be622eb14aca30cfa0b6da7b6a782f9aacbe49d21422e20a523a65dfd
    index: 8
    term: 2
    time: '2026-10-24T03:12:07Z'
    type: node.joined
  words: changed who is there to vote
- event:
    actor: n1
    commandId: 01a16be4f71000000000000000000009
    data:
      assignments:
      - node: '0000000000000002'
        role: voter
      - node: '0000000000000003'
        role: voter
      cause: shortage
      joint: true
    effect: "n2 voter, n3 voter (shortage) \xB7 voters 1 \u2192 3, can lose 0"
    hash: ec29f79be999776cf2e680dc51349189644640c2dce69c6c8dea09d9acfa19d7
    index: 11
    term: 2
    time: '2026-10-24T03:12:10Z'
    type: role.assigned
  words: n3 votes from here on
- event:
    actor: n1
    commandId: 01a16be5165000000000000000000011
    data:
      node: '0000000000000002'
    effect: "n2 is out of contact \xB7 can lose 1 \u2192 0"
    hash: 6b7ed38006187cf83c9da4587dc10213c721c4d3cc125d081f3909105e5e56e0
    index: 19
    term: 2
    time: '2026-10-24T03:12:18Z'
    type: node.suspected
  words: high availability ended here
- event:
    actor: n1
    commandId: 01a16be51a3800000000000000000012
    data:
      assignments:
      - node: '0000000000000002'
        role: standby
      - node: '0000000000000004'
        role: voter
      cause: replaced
      joint: true
    effect: n2 standby, n4 voter (replaced)
    hash: 63ba83368e00e0051e30639daad23a948feb27c0259dbb315201a400cc7eb5c4
    index: 20
    term: 2
    time: '2026-10-24T03:12:19Z'
    type: role.assigned
  words: began the change of voters
- event:
    actor: n1
    commandId: 01a16be51a3800000000000000000012
    data: {}
    effect: "the new voters decide alone \xB7 can lose 0 \u2192 1"
    hash: fe1dc1a1e7868eee638c307201a4cb29b7ef21c1df2869d89e026b4d47c483b2
    index: 21
    term: 2
    time: '2026-10-24T03:12:20Z'
    type: roles.settled
  words: the last change of what can be lost; high availability was back here
- event:
    actor: n1
    commandId: 01a16be5220800000000000000000014
    data:
      node: '0000000000000002'
    effect: n2 is back
    hash: 2f71485a2f4d8d78186628f85001d8bf8954c3ad820394ad2137e411ebdcc4f2
    index: 22
    term: 2
    time: '2026-10-24T03:12:21Z'
    type: node.recovered
  words: changed who is there to vote
- event:
    actor: n1
    commandId: 01a16be525f000000000000000000015
    data:
      assignments:
      - node: '0000000000000002'
        role: voter
      - node: '0000000000000004'
        role: standby
      cause: spread
      joint: true
    effect: n2 voter, n4 standby (spread)
    hash: 5eac95219ef2160739a0f537071dd0af38f717247788d0a94f1de155c0318795
    index: 23
    term: 2
    time: '2026-10-24T03:12:22Z'
    type: role.assigned
  words: n2 votes from here on
