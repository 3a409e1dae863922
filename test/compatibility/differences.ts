// The tests of the last release that today's code would fail, and that are left out. A reason is good if the test asserts a wrong result, a refusal of
// what works now, a break of an earlier release's programs, or something that no release has promised, such as a private module.

export interface Difference {
  readonly file: string
  /** A part of the test's name. Without it, the whole file is left out. */
  readonly test?: string
  readonly reason: string
}

export const DIFFERENCES: readonly Difference[] = [
  {
    file: 'packages/tools/cli/test/undo-books.test.ts',
    test: 'a restore into a running cluster',
    reason: 'It expects a restore of workflows to be silent, although their runs may then repeat a payment.'
  },
  ...[
    {
      file: 'packages/tools/cli/test/backup.test.ts',
      test: 'a backup brings back all objects or single ones'
    },
    {
      file: 'packages/tools/cli/test/long-commands.test.ts',
      test: 'a backup copies the nodes after one that fails'
    }
  ].map((one) => ({
    ...one,
    reason: 'It expects a second backup into a folder to be refused, which now replaces the first.'
  })),
  {
    file: 'packages/interfaces/library/test/event-monitor.test.ts',
    test: 'requests that miss their quorums are logged',
    reason: 'It expects the log to say that no more requests fail while the node is still without a quorum.'
  },
  {
    file: 'packages/measuring/testing/test/released/meanings.test.ts',
    reason: "It imports a private function, which `meaningOf` has replaced. Today's file has the same tests."
  },
  { file: 'test/pages/versions.test.ts', reason: "It expects the package to have the release's version." },
  {
    file: 'packages/interfaces/library/test/linter.test.ts',
    test: 'code that is slow to lint is stored',
    reason: 'It expects the check of some code to be cut short, which is now complete.'
  },
  ...['a peer that signs nonsense', 'a new address is announced'].map((test) => ({
    file: 'packages/measuring/testing/test/topics.test.ts',
    test,
    reason: 'It expects `find` to keep an address with an invalid peer id, on which libp2p throws.'
  })),
  {
    file: 'packages/applications/bittorrent/test/counts.test.ts',
    test: 'refused announcements and shortened answers',
    reason: 'It expects a refusal of the burst with which a seedbox starts.'
  },
  {
    file: 'packages/applications/bittorrent/test/mainline/node.test.ts',
    test: 'too many announcements from one address',
    reason: 'It expects a refusal of the burst with which a seedbox starts.'
  },
  {
    file: 'packages/applications/bittorrent/test/tracker/parts.test.ts',
    test: 'private addresses and the rate limits',
    reason: 'It expects a refusal of the burst with which a seedbox starts.'
  },
  {
    file: 'packages/applications/bittorrent/test/swarm/busy-gateway.test.ts',
    reason: 'It calls methods of the private class WriteBehind, whose queue is now the keeper’s.'
  },
  {
    file: 'packages/interfaces/library/test/visitor-counts.test.ts',
    reason: 'It gives the private health monitor a stub of a node, which lacks a new private method.'
  },
  {
    file: 'examples/shared-document/browsers.test.ts',
    reason:
      "It expects a client to stay with its first node, however slow that is. Today's file runs the same page."
  }
]
