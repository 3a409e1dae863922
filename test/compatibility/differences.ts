// The tests of the last release that today's code would fail, and that are left out. A reason is good if the test asserts a wrong result, a refusal of
// what works now, a break of an earlier release's programs, or something that no release has promised, such as a private module.

export interface Difference {
  readonly file: string
  /** A part of the test's name. Without it, the whole file is left out. */
  readonly test?: string
  readonly reason: string
}

const MERGED =
  'It expects a cluster with an acknowledged write to merge into another, which 0.4.0 kept apart.'
const ADVICE =
  'It expects a message to advise --allow-export for queries, which would let strangers replace objects.'
const ROUTES = 'It expects its own table to list all routes, and so refuses new ones.'
const NO_PEERS = 'It expects a BitTorrent gateway without a quorum to fail, although it has peers to offer.'

export const DIFFERENCES: readonly Difference[] = [
  { file: 'test/pages/versions.test.ts', reason: "It expects the package to have the release's version." },
  { file: 'packages/interfaces/gateway/test/rights.test.ts', test: 'every route has a row', reason: ROUTES },
  {
    file: 'packages/interfaces/gateway/test/rights.test.ts',
    test: 'each admits the tokens of its row',
    reason: ROUTES
  },
  {
    file: 'packages/tools/cli/test/open-network.test.ts',
    reason: ADVICE
  },
  { file: 'packages/interfaces/library/test/rejoin.test.ts', reason: MERGED },
  {
    file: 'packages/interfaces/library/test/newcomers.test.ts',
    test: 'a bootstrap node without its folder rejoins its network',
    reason: MERGED
  },
  {
    file: 'packages/interfaces/library/test/ordered-cluster.test.ts',
    test: 'the first node of a ring rejoins it after the loss of its folder',
    reason: MERGED
  },
  { file: 'test/queries/unique.test.ts', test: 'an open network needs --allow-export', reason: ADVICE },
  {
    file: 'packages/measuring/testing/test/absence.test.ts',
    test: 'a private cluster waits for lost homes too',
    reason: 'It expects `set` to fail where a plain put succeeds, which broke programs of 0.4.0.'
  },
  {
    file: 'packages/measuring/testing/test/rivals.test.ts',
    test: 'a rival that accepts neither sees local nor blocks updates',
    reason: "It expects a rival to receive the owner's puts, which may carry a password."
  },
  {
    file: 'packages/interfaces/client/test/client.test.ts',
    test: 'a condition that is misspelt, or that the method lacks',
    reason: 'It expects a delete to refuse `pin`, which it now supports.'
  },
  {
    file: 'packages/tools/cli/test/records.test.ts',
    test: 'a mistake is refused with its line and its cause',
    reason: 'It expects the header `ID` to be refused, which now matches the field `id`.'
  },
  {
    file: 'packages/ordered/aso/test/globals.test.ts',
    test: 'a bundle asks only for what it may use',
    reason: 'It asserts the private list of features in a bundle, which now also names the standard signals.'
  },
  {
    file: 'packages/applications/bittorrent/test/swarm/keeper.test.ts',
    test: 'if a refresh fails, the cache answers for five seconds',
    reason: NO_PEERS
  },
  {
    file: 'packages/applications/bittorrent/test/tracker/parts.test.ts',
    test: 'the announcements of a round are answered only if it is durable',
    reason: NO_PEERS
  }
]
