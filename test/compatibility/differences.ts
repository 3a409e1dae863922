// The tests of the last release that today's code would fail, and that are left out. A reason is good if the test asserts a wrong result, a refusal of
// what works now, a break of an earlier release's programs, or something that no release has promised, such as a private module.

export interface Difference {
  readonly file: string
  /** A part of the test's name. Without it, the whole file is left out. */
  readonly test?: string
  readonly reason: string
}

/** Private names that the release's tests import, and what they are called today. */
export const RENAMED: ReadonlyMap<string, string> = new Map()

export const DIFFERENCES: readonly Difference[] = [
  ...['--resume renews a finished backup', 'an old replaced backup stays'].map((test) => ({
    file: 'packages/tools/cli/test/backup-folder.test.ts',
    test,
    reason:
      'It expects each `--resume` to leave another copy even if no object in it has changed, which filled the disks of scripts of 0.7.0.'
  })),
  {
    file: 'packages/applications/bittorrent/test/mainline/table.test.ts',
    test: 'refuses ids that do not match their address',
    reason:
      'It expects the routing table to refuse such nodes, which BEP 42 does not ask for, and which kept out every Transmission.'
  },
  {
    file: 'packages/applications/bittorrent/test/mainline/node.test.ts',
    test: 'a proven address gets the whole answer',
    reason:
      'It expects its client, which has such an id, to stay out of the table, and peers to fill that room in the answer.'
  },
  {
    file: 'packages/interfaces/library/test/disk.test.ts',
    test: 'lists what was spent by a time',
    reason: 'It tests a filter of a private module, which the calendar of endings has replaced.'
  },
  {
    file: 'test/libp2p/plain-peers.test.ts',
    test: 'a kad-dht node finds peers through Halley',
    reason:
      "Its stock peer puts a key without a validator, which today's kad-dht refuses before it asks any node."
  },
  {
    file: 'packages/tools/cli/test/recent-node.test.ts',
    test: 'a checkout gets a Node of its own',
    reason: 'It expects a checkout on an old Node to install Node 24, and not the current release.'
  },
  {
    file: 'packages/tools/cli/test/launcher.test.ts',
    test: 'on an old Node',
    reason:
      "It runs only in a checkout that an old Node has installed. Today's test makes such a checkout, and asserts the same."
  },
  {
    file: 'packages/tools/cli/test/launcher.test.ts',
    test: 'the bundle is small',
    reason:
      "It allows the command's private bundle fewer files than it has now, since each part that loads on demand adds some."
  },
  { file: 'test/pages/versions.test.ts', reason: "It expects the package to have the release's version." },
  {
    file: 'test/comet/merge-answers.test.ts',
    test: 'sees neither clock, nor chance',
    reason: 'It expects `clearTimer` to be refused in `onMerge`.'
  },
  {
    file: 'packages/measuring/testing/test/crossing/crossing.test.ts',
    test: 'a class without onMerge',
    reason:
      'It expects an instance to expire by the shorter lifetime of the state that the merge has discarded, which loses the write that it has kept.'
  }
]

/** What the release's tests import, and what has moved since. The first text of each pair is replaced by the second. */
export const MOVED_IMPORTS: readonly (readonly [string, string])[] = [
  ['src/admission/', 'src/access/'],
  // They do not await `fc.assert`, which is asynchronous from version 5.
  ["from 'fast-check'", "from 'fast-check-4'"]
]
