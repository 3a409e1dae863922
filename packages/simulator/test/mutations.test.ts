// The short form of the mutation check. Every fault in mutations/table.ts can still be planted, and the simulator catches some of them
// within a few seeds. The full check is `node packages/simulator/test/mutations/main.ts`.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { WAYS } from '../src/cli/report.ts'
import { judge, occurrences } from './mutations/judge.ts'
import { MUTATIONS } from './mutations/table.ts'

/** Faults that are caught quickly: with the seed to begin with, or with a plan in ../seeds if few seeds catch the fault. */
const QUICK: Readonly<Record<string, number | string>> = {
  'lets a handler have side effects on the direct way': 1,
  'does not look for retries among the requests of its own clients': 1,
  'accepts a checked get although the second home knows more': 'checked-while-a-home-was-ahead.txt',
  'sends an empty copy along with a get': 1,
  'asks another coordinator although one has permission to write': 3,
  'continues a handler before all its answers have come': 18,
  'counts the write quorum one short': 1,
  'acknowledges a write before it is durable': 1,
  'drops a hint before the home has acknowledged': 3,
  'forgets the first answer of a read': 7,
  'lets a put supersede what its client has not seen': 1,
  'answers a context that covers what the client has not seen': 1,
  'uses a dot twice': 1,
  'forgets the answers that it keeps for retries': 1,
  'carries out an attempt although it finds the receipt of its retry': 'overtaken-across-a-restart.txt',
  'passes a refusal on although an earlier coordinator may write': 53,
  'shows values that have expired': 10,
  'takes the entries of another node without checking their signatures': 3,
  'merges the version vectors of owned keys': 1,
  'votes for a shorter log': 1,
  'acknowledges entries before they are durable': 9,
  'commits beyond the matched index': 26,
  'votes twice in a term': 9,
  'sends its vote before it is durable': 49,
  'keeps its vote in a group although it has lost its disk': 259,
  'keeps its memberships when it starts on a backup': 38,
  'drops a leaving voter that nobody has replaced': 157,
  'trusts its own log just after a start': 67,
  'answers an ordered read without confirming that it still leads': 'paused-leader-with-waiting-reads.txt',
  'changes the members of a group in one step': 8,
  'leaves the receipt out of an entry': 1,
  'forgets the sessions when it becomes the leader': 1,
  'forgets the answers of a session before its client has them': 1,
  'lists only the rows that a checkpoint has stored': 1,
  'leaves rows out of a snapshot': 1,
  'uses a cache although another leader has changed the object': 1,
  'keeps the cache of a run that it has discarded': 4,
  'lets the changes of a refused call leak into the next call of its batch': 1,
  'answers the calls of a batch before their entry is committed': 93,
  'reserves no revisions for the earlier calls of a batch': 1,
  'sends before the event is committed': 5,
  'runs a repeated message again': 5,
  'keeps the former entry of an index': 6,
  'leaves the calls of a batch out of an index': 6,
  'answers a query before what it has read is committed': 86,
  'takes a unique key that another group has announced': 11,
  'commits an entry of an earlier term by counting its copies': 1
}

const SEEDS = 120

test('each fault finds its text exactly once in the source', () => {
  const strange = MUTATIONS.filter((mutation) => occurrences(mutation) !== 1)
  assert.deepEqual(
    strange.map(({ what, file }) => `${file}: ${what}`),
    []
  )
})

test('each way of a request has a fault that this file catches', () => {
  for (const way of WAYS)
    assert.ok(
      MUTATIONS.some((one) => one.way === way && one.what in QUICK),
      way
    )
})

for (const [what, start] of Object.entries(QUICK)) {
  test(`a node that ${what} is caught`, async () => {
    const mutation = MUTATIONS.find((one) => one.what === what)
    assert.ok(mutation !== undefined)
    const runs =
      typeof start === 'number'
        ? { from: start, to: start + SEEDS }
        : { plan: readFileSync(new URL(`../seeds/${start}`, import.meta.url), 'utf8') }
    const { check } = await judge({ mutation, ...runs })
    assert.notEqual(check, undefined, 'no run failed')
  })
}
