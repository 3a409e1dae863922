// The tests of the last release that today's code would fail, and that are left out. A reason is good if the test asserts a wrong result, a refusal of
// what works now, a break of an earlier release's programs, or something that no release has promised, such as a private module.

export interface Difference {
  readonly file: string
  /** A part of the test's name. Without it, the whole file is left out. */
  readonly test?: string
  readonly reason: string
}

/** Private names that the release's tests import, and what they are called today. */
export const RENAMED: ReadonlyMap<string, string> = new Map([
  ['FORMS', 'LEVELS'],
  ['OWN_FORMS', 'OWN_LEVEL']
])

export const DIFFERENCES: readonly Difference[] = [
  {
    file: 'packages/tools/cli/test/backup-folder.test.ts',
    test: 'a backup replaces the one before it',
    reason: 'It expects `--resume` to delete a recent backup, on which scripts of 0.6.0 rely.'
  },
  {
    file: 'packages/tools/cli/test/backup-folder.test.ts',
    test: 'a failed backup leaves the earlier one',
    reason: 'It expects a backup to delete the copy of a live node that was not named, which 0.6.0 kept.'
  },
  {
    file: 'packages/tools/cli/test/records.test.ts',
    test: 'a mistake is refused with its line',
    reason: 'It expects a CSV file in Latin-1 to be refused.'
  },
  {
    file: 'packages/measuring/testing/test/node-process.test.ts',
    test: 'what needs a real machine fails',
    reason:
      'It expects `libp2p` and `copy` of a test node to throw, which broke programs of 0.6.0 that check for them.'
  },
  {
    file: 'packages/applications/bittorrent/test/swarm/queue.test.ts',
    reason: 'It passes a callback to the `announce` of a private class, which has `defer` for that now.'
  },
  {
    file: 'packages/applications/bittorrent/test/swarm/busy-gateway.test.ts',
    reason:
      'It mocks that callback, and expects a full queue to put at once, which delayed answers by over a minute.'
  },
  {
    file: 'packages/applications/bittorrent/test/choice/choosing.test.ts',
    reason: 'It imports the longest wait from a private module, which now shares it with the other queues.'
  },
  {
    file: 'packages/applications/bittorrent/test/tracker/refusals.test.ts',
    test: 'a peer lives for one and a half of a longer interval',
    reason: 'It expects a client to be stored before the tracker object is asked, and again afterwards.'
  },
  {
    file: 'packages/interfaces/library/test/alarm.test.ts',
    reason: 'It expects a private class to detect stalls, which the load meter does now.'
  },
  {
    file: 'packages/interfaces/library/test/ordered-monitoring.test.ts',
    test: 'without groups, a node among many polls',
    reason: 'It expects a private class to start the status polls that made one pause overload a cluster.'
  },
  ...['a failed cleanup outlasts the retention', 'later runs under the same id report'].map((test) => ({
    file: 'packages/measuring/testing/test/workflow-cleanups.test.ts',
    test,
    reason:
      "It expects a run to report an expired run's `cleanupError` as its own, which made programs of 0.6.0 refund twice."
  })),
  ...[
    "the former owner's concurrent code",
    'a fix beats a concurrent update',
    'replaced code neither passes a pin',
    "the owner's replaced code goes with its own object"
  ].map((test) => ({
    file: 'packages/measuring/testing/test/object-owners.test.ts',
    test,
    reason: 'It expects code that a deploy has replaced to keep answering gets.'
  })),
  {
    file: 'packages/measuring/testing/test/object-owners.test.ts',
    test: 'replaced code does not return when the object is deleted',
    reason: 'It expects an acknowledged write to be lost if it is concurrent with a deploy and a deletion.'
  },
  {
    file: 'packages/interfaces/library/test/shared-code.test.ts',
    test: 'objects share a source',
    reason:
      'It expects a deletion to free deployed code at once, which a concurrent write needs for its upgrade.'
  },
  ...[
    { file: 'packages/interfaces/library/test/at-rest.test.ts', test: 'the health checks' },
    { file: 'packages/interfaces/library/test/visitor-counts.test.ts' }
  ].map((tests) => ({
    ...tests,
    reason: 'It gives a private module a mock of the cores, which lacks their new part `stalls`.'
  })),
  {
    file: 'packages/tools/cli/test/dates.test.ts',
    test: 'a date that could mean another',
    reason: 'It expects `1/31/20` and `13:00 PM` to be refused, which are now read as the lab reads them.'
  },
  ...[
    'each planted fault has one place',
    'reuses the response to a read',
    'lets no read pass a call',
    'answers a read without confirming'
  ].map((test) => ({
    file: 'packages/measuring/testing/test/reads/faults.test.ts',
    test,
    reason: 'It edits the source of private modules, which have moved.'
  })),
  ...['each planted fault has one place', 'broadcasts before the commit'].map((test) => ({
    file: 'packages/measuring/testing/test/rooms-faults.test.ts',
    test,
    reason: 'It edits the source of a private module, which has been split.'
  })),
  { file: 'test/pages/versions.test.ts', reason: "It expects the package to have the release's version." }
]

/** Private names that the release's tests import, and that have moved since. The first text of each pair is replaced by the second. */
export const MOVED_IMPORTS: readonly (readonly [string, string])[] = [
  ["from '@halley/request-path'", "from '@halley/cores'"],
  ['import { COUNTERS, Counters,', "import { COUNTERS } from 'halley'\nimport { Counters,"]
]
