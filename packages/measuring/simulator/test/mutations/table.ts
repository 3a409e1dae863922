// Faults that are planted into the packages under test. Each replaces one piece of their source.
// The simulator has to catch every fault within 1,000 seeds.
import type { Way } from '@halley/node/cores'

export interface Mutation {
  /**
   * Set if the fault lies on only one of the routes that a request can take (`Way` in
   * dht/request-path/src/request/plan.ts).
   */
  readonly way?: Way
  /**
   * What the seeds begin with. Default: `o` for a fault in the package `order`, otherwise nothing.
   */
  readonly family?: 'd' | 'o' | 'x'
  /** What the node does wrong. */
  readonly what: string
  /** The file that is changed, below packages/. */
  readonly file: string
  /** The text that is replaced. It is in the file exactly once, inside the body of a function. */
  readonly find: string
  readonly replace: string
  /**
   * A run that catches the fault, which is tried first. The search for another can take minutes.
   */
  readonly caughtBy?: Run
}

/**
 * A seed, or the name of a plan in ../../seeds or of a world in ../open-worlds.ts. Most plans are
 * cheaper than a seed, and more likely to still catch the fault after the product has changed.
 */
export type Run = number | string

/** What the seeds begin with that may catch the fault. */
export function familyOf({ file, family }: Mutation): string {
  return family ?? (file.startsWith('ordered/order/') ? 'o' : '')
}

const OWNED_KEYS: readonly Mutation[] = [
  {
    what: 'takes the entries of another node without checking their signatures',
    caughtBy: 3,
    file: 'dht/replication/src/owned/verifier.ts',
    find: 'return this.#isAuthentic(key, entry) ? yield* this.#refusalOf(key, rules, entry) : FORGED',
    replace: 'return yield* this.#refusalOf(key, rules, entry)'
  },
  {
    what: 'takes an entry that the validator refuses',
    caughtBy: 1,
    file: 'dht/replication/src/owned/verifier.ts',
    find: "return refusal === undefined ? undefined : { code: 'REFUSED', message: refusal }",
    replace: 'return undefined'
  },
  {
    what: 'keeps the entries of a revoked writer',
    caughtBy: 13,
    file: 'dht/replication/src/owned/verifier.ts',
    find: 'const refusal = yield* this.#refusalOf(key, rules, entry, isAccepted)',
    replace: 'const refusal = undefined'
  },
  {
    what: 'merges the version vectors of owned keys',
    caughtBy: 1,
    file: 'dht/replication/src/replica/replica.ts',
    find: 'if (needsVerifying(key, change))',
    replace: 'if (false)'
  },
  {
    what: 'lets a replayed record replace its copy of an owned key',
    caughtBy: 1,
    file: 'dht/replication/src/owned/copies.ts',
    find: 'this.#verifier.join(key, record, incoming)',
    replace: 'this.#verifier.join(key, { context: {}, siblings: [] }, incoming)'
  },
  {
    what: 'believes the answer to a read of an owned key',
    caughtBy: 3,
    file: 'dht/replication/src/rpc.ts',
    find: 'if (!isOwned(key)) return reader.onCopy',
    replace: 'if (true) return reader.onCopy'
  }
].map((mutation) => ({ ...mutation, family: 'd' }))

const BATCHES: readonly Mutation[] = [
  {
    what: 'lets the changes of a refused call leak into the next call of its batch',
    caughtBy: 3,
    family: 'o',
    file: 'dht/objects/src/turns/batch.ts',
    find: 'hasWritten || !(',
    replace: 'true || !('
  },
  {
    what: 'answers the calls of a batch before their entry is committed',
    caughtBy: 3,
    file: 'ordered/order/src/objects/store.ts',
    find: 'for (const release of held) leader.afterCommit(release)',
    replace: 'for (const release of held) release()'
  },
  {
    what: 'reserves no revisions for the earlier calls of a batch',
    caughtBy: 2,
    file: 'ordered/order/src/objects/store.ts',
    find: 'empty < open.length; empty++',
    replace: 'false; empty++'
  }
]

const REQUESTS: readonly Mutation[] = [
  {
    what: 'runs an event without the changes of those that it shares a commit with',
    caughtBy: 'a-shared-commit.txt',
    file: 'dht/objects/src/objects.ts',
    find: 'this.#sharedCommits.gathering(key)?.over(stored) ?? stored',
    replace: 'stored'
  },
  {
    what: 'acknowledges the events of a shared commit that has failed',
    caughtBy: 'a-shared-commit-that-failed.txt',
    file: 'dht/objects/src/turns/commits.ts',
    find: 'for (const member of failed) this.#failWriter(member.turn, failure, mayBeVisible)',
    replace: 'for (const member of failed) this.#parts.end(member.turn, member.response, true)'
  },
  {
    way: 'short',
    what: 'lets a handler have side effects at a node that is not the coordinator',
    caughtBy: 'overtaken-across-a-restart.txt',
    file: 'dht/request-path/src/request/coordinator.ts',
    find: "{ ...request, restriction: 'no-side-effects' }",
    replace: 'request'
  },
  {
    way: 'short',
    what: 'tells its client that the short way was declined',
    caughtBy: 1,
    file: 'dht/request-path/src/request/failover.ts',
    find: 'ORIGIN_FAILURES.has(failure.code)',
    replace: 'ORIGIN_FAILURES.has(failure.code) && failure.code !== HEDGE_DECLINED'
  },
  {
    way: 'local',
    what: 'does not look for retries among the requests of its own clients',
    caughtBy: 2,
    file: 'dht/request-path/src/request/coordinator.ts',
    find: 'else this.repeats.arrive(',
    replace: 'else objects.arrive('
  },
  {
    way: 'short',
    what: 'accepts a checked get although the second home knows more',
    caughtBy: 'checked-at-a-stale-home.txt',
    file: 'dht/replication/src/coordinate/short-reads.ts',
    find: 'read.isCoveredBy(versions)',
    replace: 'true'
  },
  {
    what: 'ends a short read although its homes disagree',
    caughtBy: 1,
    file: 'dht/replication/src/coordinate/short-reads.ts',
    find: ' && read.agreesWith(record)',
    replace: ''
  },
  {
    what: 'spares the origin a short read although it knows more',
    caughtBy: 'handed-to-a-stale-coordinator.txt',
    file: 'dht/replication/src/coordinate/reads.ts',
    find: 'includes(own, origin.knows)',
    replace: 'true'
  },
  {
    way: 'with-copy',
    what: 'sends an empty copy along with a get',
    caughtBy: 1,
    file: 'dht/request-path/src/request/origin.ts',
    find: 'this.#forward(route, delivery.to, record)',
    replace: 'this.#forward(route, delivery.to, { context: {}, siblings: [] })'
  },
  {
    what: 'accepts a proof without verifying its signature',
    caughtBy: 392,
    file: 'dht/request-path/src/request/proofs.ts',
    find: 'this.#verifier?.isSigned(claims.sub,',
    replace: 'Boolean(claims.sub,'
  },
  {
    what: 'changes a signed get on its way',
    caughtBy: 8,
    file: 'dht/request-path/src/request/origin.ts',
    find: '(knows === undefined ? {} : { knows })',
    replace:
      "(route.caller.proof && request.op === 'get' ? { request: { ...request, alone: true } } : knows && { knows })"
  },
  {
    what: 'never frees the room of a large write',
    caughtBy: 'large-writes-in-a-row.txt',
    file: 'dht/request-path/src/request/intake.ts',
    find: 'this.#largeWrites.ended(id)',
    replace: ''
  },
  {
    what: 'answers a client twice',
    caughtBy: 1,
    file: 'dht/request-path/src/request/origin.ts',
    find: 'this.#init.answer(route.id, response)',
    replace: 'for (const _ of [1, 2]) this.#init.answer(route.id, response)'
  },
  {
    what: 'forgets the answers that it keeps for retries',
    caughtBy: 1,
    file: 'dht/request-path/src/request/receipts.ts',
    find: 'if (isFinal(entry, response)) {',
    replace: 'if (false) {'
  },
  {
    what: 'carries out a retry beside the attempt that is in flight',
    caughtBy: 'own-first-write-in-flight.txt',
    file: 'dht/request-path/src/request/receipts.ts',
    find: 'if (inFlight !== undefined) {',
    replace: 'if (false) {'
  },
  {
    what: 'carries out a retry that is in doubt',
    caughtBy: 'a-retry-waited-through-a-pause.txt',
    file: 'dht/request-path/src/request/receipts.ts',
    find: '!this.#isInDoubt(entry, object, now)',
    replace: 'true'
  },
  {
    what: 'carries out an attempt although it finds the receipt of its retry',
    caughtBy: 'overtaken-across-a-restart.txt',
    file: 'dht/request-path/src/request/receipts.ts',
    find: 'if (entry.hasReceipt)',
    replace: 'if (false)'
  },
  {
    what: 'passes a refusal on although an earlier coordinator may write',
    caughtBy: 'hint-for-a-full-home-outlives-a-deletion.txt',
    file: 'dht/request-path/src/request/failover.ts',
    find: 'if (!route.isInDoubt) return failure',
    replace: 'return failure'
  }
]

const REPLICATION: readonly Mutation[] = [
  {
    what: 'counts the write quorum one short',
    caughtBy: 1,
    file: 'dht/replication/src/coordinate/quorum-write.ts',
    find: 'got >= need)',
    replace: 'got >= need - 1)'
  },
  {
    what: 'writes a hint for the fallback that failed, not for the home',
    caughtBy: 2,
    file: 'dht/replication/src/coordinate/quorum-write.ts',
    find: 'this.#standIn(failed.hint ?? failed.node)',
    replace: 'this.#standIn(failed.node)'
  },
  {
    what: 'counts the read quorum one short',
    caughtBy: 'a-delete-that-arrived-twice.txt',
    file: 'dht/replication/src/coordinate/quorum-read.ts',
    find: 'this.#counted >= this.#quorum.r &&',
    replace: 'this.#counted >= this.#quorum.r - 1 &&'
  },
  {
    what: 'counts a full home towards the read quorum',
    caughtBy: 'two-full-homes.txt',
    file: 'dht/replication/src/coordinate/quorum-read.ts',
    find: 'if (isFull && !this.#full',
    replace: 'if (false && !this.#full'
  },
  {
    what: 'forgets the first answer of a read',
    caughtBy: 'a-delete-that-arrived-twice.txt',
    file: 'dht/replication/src/coordinate/read/answers.ts',
    find: 'merged = mergeToFit(merged, record)',
    replace: 'merged = record'
  },
  {
    what: 'answers a read with a copy that is not durable',
    caughtBy: 'a-new-home-with-a-slow-disk.txt',
    file: 'dht/replication/src/replica/replica.ts',
    find: 'else reader.onCopy(entry.durable)',
    replace: 'else reader.onCopy(entry.latest ?? entry.durable)'
  },
  {
    what: 'acknowledges a write that the disk refused',
    caughtBy: 2,
    file: 'dht/replication/src/replica/replica.ts',
    find: 'for (const { writer } of refused) writer.refused(failure)',
    replace:
      'for (const { writer, dots } of refused) writer.stored((entry.durable as Copy).record, dots)'
  },
  {
    what: 'keeps counting under the same name after its disk refused a write',
    caughtBy: 5,
    file: 'dht/replication/src/replica/replica.ts',
    find: 'actorOfStart(this.#rules.actor, 1)',
    replace: 'this.#rules.actor'
  },
  {
    what: 'drops a hint although a newer one is being stored',
    caughtBy: 'hinted-again-during-a-handoff.txt',
    file: 'dht/replication/src/replica/replica.ts',
    find: 'entry.storing?.hints.has(change.unhint)',
    replace: 'false'
  },
  {
    what: 'stores only the last version that it receives',
    caughtBy: 1,
    file: 'dht/replication/src/replica/serving.ts',
    find: 'const change: Change = { record,',
    replace: 'const change: Change = { record: { ...record, siblings: record.siblings.slice(-1) },'
  },
  {
    what: 'acknowledges a write before it is durable',
    caughtBy: 1,
    file: 'dht/replication/src/replica/serving.ts',
    find: 'replica.write(key, change, {',
    replace: "this.#answer(from, { type: 'stored', id }); replica.write(key, change, {"
  },
  {
    what: 'stores a copy for another node without a hint',
    caughtBy: 'both-holders-slept-after-a-partition.txt',
    file: 'dht/replication/src/replica/serving.ts',
    find: 'hint === self ? undefined : hint',
    replace: 'undefined'
  },
  {
    what: 'drops a hint before the home has acknowledged',
    caughtBy: 3,
    file: 'dht/replication/src/hints/handoff.ts',
    find: 'if (pending === 0) finish()',
    replace: 'finish()'
  },
  {
    what: 'drops a hint although a newer copy was kept meanwhile',
    caughtBy: 'a-merge-that-yields-late.txt',
    file: 'dht/replication/src/hints/hints.ts',
    find: 'sent === undefined || sent.isOutdated',
    replace: 'sent === undefined'
  },
  {
    what: 'never moves the copies that it keeps for a dead home',
    caughtBy: 'left-before-anybody-knew.txt',
    file: 'dht/replication/src/hints/handoff.ts',
    find: 'if (!homes.includes(delivery.home)) {',
    replace: 'if (homes.length === 0) {'
  },
  {
    what: 'forgets its hints when it starts',
    caughtBy: 'both-holders-slept-after-a-partition.txt',
    file: 'dht/replication/src/replication.ts',
    find: 'this.#background.handoff.restore(home, key)',
    replace: ''
  },
  {
    what: 'begins with the same message ids at each start',
    caughtBy: 'acknowledged-to-its-former-life.txt',
    file: 'dht/replication/src/rpc.ts',
    find: 'this.#next = init.boot + 1',
    replace: 'this.#next = 1'
  },
  {
    what: 'gives permission to write twice',
    caughtBy: 'a-delete-that-arrived-twice.txt',
    file: 'dht/request-path/src/request/origin.ts',
    find: "if (route === undefined || route.state === 'permitted' || route.asked !== by) return false",
    replace: 'if (route === undefined || route.asked !== by) return false'
  },
  {
    way: 'forwarded',
    what: 'asks another coordinator although one has permission to write',
    caughtBy: 'a-delete-that-arrived-twice.txt',
    file: 'dht/request-path/src/request/origin.ts',
    find: "if (route.state !== 'permitted') {",
    replace: 'if (route.id > 0) {'
  },
  {
    what: 'never renews a preference list',
    caughtBy: 1,
    file: 'dht/replication/src/preference-lists.ts',
    find: '      waiting: []\n    }',
    replace: '      waiting: []\n    }; if (this.#cache.get(key) !== undefined) return'
  },
  {
    what: 'reads no other copy although the node that handed a get over knows more',
    caughtBy: 'handed-to-a-stale-coordinator.txt',
    file: 'dht/replication/src/coordinate/reads.ts',
    find: '&& includes(here.record, origin.knows)',
    replace: ''
  }
]

const WATCHING: readonly Mutation[] = [
  {
    what: 'tells no other node that a watched object has changed',
    caughtBy: 68,
    file: 'dht/replication/src/watch/subscribers.ts',
    find: "send(node, { type: 'present', id, key, ...summary, ...(attachesCopy ? { record } : {}) })",
    replace: ''
  },
  {
    what: 'checks a watched key only once',
    caughtBy: 'rivals-of-a-deleted-object.txt',
    file: 'dht/replication/src/watch/watched-keys.ts',
    find: 'this.#renewBy(watched, now() + this.#renewMs)',
    replace: ''
  },
  {
    what: 'ignores writes that are noticed while their watcher is answered',
    caughtBy: 'a-merge-that-yields-late.txt',
    file: 'dht/request-path/src/watchers.ts',
    find: 'this.#schedule(watched, watcher.seen)',
    replace: ''
  },
  {
    what: 'shows a watcher the answer of an onGet that changes the object',
    caughtBy: 'a-watched-counter.txt',
    file: 'dht/objects/src/events/get.ts',
    find: 'facts.outcomes.map(unlessChanging)',
    replace: 'facts.outcomes'
  }
]

const OBJECTS: readonly Mutation[] = [
  {
    what: 'carries out what was abandoned while it was paused',
    caughtBy: 'a-put-waited-through-a-pause.txt',
    file: 'dht/objects/src/turns/commits.ts',
    find: 'isClientWrite && mayPredatePause',
    replace: 'false'
  },
  {
    what: 'needs no permission to supersede what the client has not seen',
    caughtBy: 273,
    file: 'dht/objects/src/steps/next-step.ts',
    find: 'return unseen.some(',
    replace: 'return unseen.length < 0 && unseen.some('
  },
  {
    what: 'needs no permission for a put with conditions',
    caughtBy: 'a-merge-that-yields-late.txt',
    file: 'dht/objects/src/steps/next-step.ts',
    find: 'return edits.length > 0',
    replace: 'return edits.length < 0'
  },
  {
    what: 'accepts a context that no replica knows',
    caughtBy: 'a-context-from-across-a-partition.txt',
    file: 'dht/objects/src/steps/next-step.ts',
    find: 'return context !== undefined && !descends(record.context, context)',
    replace:
      'return context !== undefined && descends({}, context) && !descends(record.context, context)'
  },
  {
    what: 'lets a put without a context take a free key without permission',
    caughtBy: 'replaced-before-its-answer-arrived.txt',
    file: 'dht/objects/src/steps/next-step.ts',
    find: "request.op === 'put' && replacesUnseen(request)",
    replace: 'false'
  },
  {
    what: 'lets a put supersede what its client has not seen',
    caughtBy: 'asked-for-by-several-at-once.txt',
    file: 'dht/objects/src/events/put-edits.ts',
    find: 'hasSeen(request.context ?? EMPTY_VECTOR, stored)',
    replace: 'true'
  },
  {
    what: 'answers a context that covers what the client has not seen',
    caughtBy: 'failed-sync-and-a-refusal.txt',
    file: 'dht/objects/src/steps/edits.ts',
    find: 'hasUnseen ? known : context',
    replace: 'context'
  },
  {
    what: 'deletes more than the context covers',
    caughtBy: 'one-of-two-deleted.txt',
    file: 'dht/objects/src/events/delete.ts',
    find: 'isCovered(context, one)',
    replace: 'true'
  },
  {
    what: 'runs two events of an object at a time',
    caughtBy: 1,
    file: 'dht/objects/src/turns/mailbox.ts',
    find: 'inside !== undefined ||',
    replace: 'inside === turn ||'
  },
  {
    what: 'writes although another event has changed the object since the read',
    caughtBy: 62,
    file: 'dht/objects/src/objects.ts',
    find: 'mailboxes.changes(key) === turn.seenChanges',
    replace: 'true'
  },
  {
    what: 'supersedes only one of the versions that it has merged',
    caughtBy: 'leased-by-the-other-half.txt',
    file: 'dht/objects/src/events/merge.ts',
    find: 'group.flatMap((version) => dotsOf(facts, version))',
    replace: 'group.slice(-1).flatMap((version) => dotsOf(facts, version))'
  }
]

const MODEL: readonly Mutation[] = [
  {
    what: 'takes a setting that a version has only copied for a change',
    caughtBy: 26,
    file: 'dht/model/src/record/reconcile.ts',
    find: 'return current.length > 0 ? current : versions',
    replace: 'return versions'
  },
  {
    what: 'keeps running code that a deploy has replaced',
    caughtBy: 31,
    file: 'dht/model/src/record/reconcile.ts',
    find: 'return successors\n',
    replace: 'return NO_SUCCESSORS\n'
  },
  {
    what: 'uses a dot twice',
    caughtBy: 'a-delete-overtaken-by-its-retry.txt',
    file: 'dht/model/src/record/record.ts',
    find: 'return { actor, counter: (record.context[actor] ?? 0) + 1 }',
    replace: 'return { actor, counter: Math.max(1, record.context[actor] ?? 0) }'
  },
  {
    what: 'merges differently if the records change places',
    caughtBy: 293,
    file: 'dht/model/src/record/record.ts',
    find: 'if (!covers(a.context, sibling.dot) || hasSibling(a, sibling.dot))',
    replace: 'if (hasSibling(a, sibling.dot))'
  },
  {
    what: 'brings back what was superseded',
    caughtBy: 'a-merge-that-yields-late.txt',
    file: 'dht/model/src/record/record.ts',
    find: 'if (!covers(b.context, sibling.dot) || hasSibling(b, sibling.dot))',
    replace: 'if (sibling.dot.counter > 0)'
  },
  {
    what: 'shows values that have expired',
    caughtBy: 10,
    file: 'dht/model/src/record/siblings.ts',
    find: 'expiresAt <= now',
    replace: 'expiresAt < 0'
  }
]

const MEMBERSHIP: readonly Mutation[] = [
  {
    what: 'never notices that a node is back',
    caughtBy: 'checked-while-a-home-was-ahead.txt',
    file: 'dht/membership/src/peers/liveness.ts',
    find: "this.#emit({ type: 'up', peer })",
    replace: ''
  },
  {
    what: 'never probes a node',
    caughtBy: 'suspected-by-each-other.txt',
    file: 'dht/membership/src/peers/liveness.ts',
    find: "this.#emit({ type: 'probe', peer })",
    replace: ''
  },
  {
    what: 'prefers the older record of a member',
    caughtBy: 155,
    file: 'dht/membership/src/ring/members.ts',
    find: 'compareMembers(member, known) <= 0',
    replace: 'compareMembers(member, known) >= 0'
  },
  {
    what: 'counts nodes that have left as members of the ring',
    caughtBy: 'left-before-anybody-knew.txt',
    file: 'dht/membership/src/ring/membership.ts',
    find: 'this.ring.make(this.#members.joined())',
    replace: 'this.ring.make(this.#members.all())'
  },
  {
    what: 'does not store what it learns about the ring',
    caughtBy: 'both-holders-slept-after-a-partition.txt',
    file: 'dht/membership/src/ring/membership.ts',
    find: 'if (!this.#isStoring && this.#storeAt === undefined) this.#store()',
    replace: 'if (this.#hasChanged && !this.#isOwnDurable) this.#store()'
  },
  {
    what: 'leaves the ring without handing over its copies',
    caughtBy: 'checked-while-a-home-was-ahead.txt',
    file: 'node/node/src/cores/node.ts',
    find: 'this.#replication.vacate(this.#now) + this.#objects.size',
    replace: '0'
  },
  {
    what: 'prefers itself when it assigns partitions',
    caughtBy: 'both-holders-slept-after-a-partition.txt',
    file: 'dht/membership/src/ring/ring.ts',
    find: 'bid: tokens.bid(partition)',
    replace: 'bid: tokens.bid(partition) + (id === this.#self ? 1 : 0)'
  }
]

const ANTI_ENTROPY: readonly Mutation[] = [
  {
    what: 'keeps its actor id after its vector dropped the entry',
    caughtBy: 'refused-for-its-own-write.txt',
    file: 'dht/replication/src/replica/revision.ts',
    find: 'epoch = renew()',
    replace: 'epoch = renew() - 1'
  },
  {
    what: 'drops the entry of a version that still exists',
    caughtBy: 'superseded-and-back-once-there-was-room.txt',
    file: 'dht/model/src/record/pruning.ts',
    find: 'if (rank < keep || withVersions.has(actor)) return false',
    replace: 'if (rank < keep) return false'
  },
  {
    what: 'drops the entry of a superseded version at once',
    caughtBy: 'refused-for-its-own-write.txt',
    file: 'dht/model/src/record/record.ts',
    find: 'touched.add(dot.actor)\n    for (const write of writes) if (covers(context, write)) touched.add(write.actor)',
    replace: ';'
  },
  {
    what: 'merges concurrent versions only when they are read',
    caughtBy: 'leased-by-the-other-half.txt',
    file: 'dht/replication/src/duties/merges.ts',
    find: "emit({ type: 'merge', key: pending.key })",
    replace: 'this.merged(pending.key, emit !== undefined)'
  },
  {
    what: 'never compares the last part of a region',
    caughtBy: 'missed-without-a-hint.txt',
    file: 'dht/replication/src/repair/exchange.ts',
    find: 'of parts.entries()) {',
    replace: 'of parts.slice(0, -1).entries()) {'
  },
  {
    what: 'never compares its copies with others',
    caughtBy: 'asleep-before-a-fast-clock-began.txt',
    file: 'dht/replication/src/repair/exchanges.ts',
    find: 'if (plan !== undefined) this.#begin(plan)',
    replace: 'if (plan === undefined) this.#endRound()'
  },
  {
    what: 'drops its copy although a home does not have it',
    caughtBy: 'back-while-the-others-vouched.txt',
    file: 'dht/replication/src/repair/leftovers.ts',
    find: "if (confirmation === 'no' || down > 0) return this.#done(candidate)",
    replace: 'if (down > 0) return this.#done(candidate)'
  },
  {
    what: 'drops its copy before the last home has answered',
    caughtBy: 'given-while-a-witness-slept.txt',
    file: 'dht/replication/src/repair/vouching.ts',
    find: '< homes.length) return',
    replace: '!== Math.max(1, homes.length - 1)) return'
  },
  {
    what: 'never drops a copy that it need not keep',
    caughtBy: 'back-while-the-others-vouched.txt',
    file: 'dht/replication/src/repair/leftovers.ts',
    find: 'this.#findLeftovers()\n',
    replace: '\n'
  },
  {
    what: 'keeps its actor id after it dropped a copy',
    caughtBy: 'refused-for-its-own-write.txt',
    file: 'dht/replication/src/replica/replica.ts',
    find: 'this.#epoch = Math.max(this.#epoch, this.#markOf(copy).epoch) + 1',
    replace: ''
  },
  {
    what: 'writes under the same name after each start',
    caughtBy: 21,
    file: 'dht/model/src/record/version.ts',
    find: 'return derived(database, ',
    replace: 'return start > 1 ? database : derived(database, '
  },
  {
    what: 'keeps dropped copies in its trees',
    caughtBy: 'checked-while-a-home-was-ahead.txt',
    file: 'dht/replication/src/replica/trees.ts',
    find: 'if (before !== undefined) {',
    replace: 'if (before !== undefined && after !== undefined) {'
  },
  {
    what: 'purges tombstones at once',
    caughtBy: 'younger-than-the-last-note.txt',
    file: 'dht/replication/src/replica/grace.ts',
    find: 'since + graceMs <= now()',
    replace: 'since <= now()'
  },
  {
    what: 'purges a copy although only some of its versions were deleted',
    caughtBy: 'one-of-two-deleted.txt',
    file: 'dht/model/src/record/siblings.ts',
    find: 'if (at === undefined) return undefined\n',
    replace: 'if (at === undefined) continue\n'
  },
  {
    what: 'treats a damaged copy as if there were none',
    caughtBy: 'written-over-a-damaged-copy.txt',
    file: 'dht/replication/src/replication.ts',
    find: 'else this.#replica.disown(key, damage.mark, failure)',
    replace:
      'else this.#replica.loaded(key, { record: { context: {}, siblings: [] }, local: null })'
  }
]

const ABSENCE: readonly Mutation[] = [
  {
    what: 'trusts its copies after a long absence',
    caughtBy: 'deleted-while-switched-off.txt',
    file: 'dht/replication/src/repair/long-absence.ts',
    find: 'doubt === undefined || isEmptyRecord',
    replace: 'doubt === undefined || doubt.since > 0 || isEmptyRecord'
  },
  {
    what: 'forgets at its start when it was last up',
    caughtBy: 'deleted-while-switched-off.txt',
    file: 'dht/replication/src/repair/long-absence.ts',
    find: 'const { known } = init',
    replace: 'const known = init.known && { since: init.known.since }'
  },
  {
    what: 'does not count it as an absence when it hears from nobody',
    caughtBy: 'deleted-while-unplugged.txt',
    file: 'dht/replication/src/repair/long-absence.ts',
    find: 'wall - heardAt > graceMs',
    replace: 'false'
  },
  {
    what: 'trusts copies that it wrote after its last note of being up',
    caughtBy: 'deleted-while-switched-off.txt',
    file: 'dht/replication/src/repair/long-absence.ts',
    find: 'doubt.since + this.#init.options.graceMs / 2',
    replace: 'doubt.since'
  },
  {
    what: 'trusts its copies again at once after a long absence',
    caughtBy: 'trusted-before-meeting-anybody.txt',
    file: 'dht/replication/src/background.ts',
    find: 'this.#quarantine.distrustAll()',
    replace: 'this.#absence.compared(Infinity)'
  },
  {
    what: 'never compares its copies again with a home that was down for long',
    caughtBy: 'a-retry-between-distant-clocks.txt',
    file: 'dht/replication/src/repair/home-ranges.ts',
    find: 'if (wasSkipped) this.#returnAt ??= now + BATCH_MS',
    replace: 'if (wasSkipped) this.#skipped.add(node)'
  },
  {
    what: 'probes dead nodes although nothing needs them',
    caughtBy: 'full-after-a-long-stall.txt',
    file: 'dht/membership/src/peers/liveness.ts',
    find: 'else if (down.missed) this.#probe(peer, down, now)',
    replace: 'else if (down.missed || down.since > 0) this.#probe(peer, down, now)'
  }
]

const TIMERS: readonly Mutation[] = [
  {
    what: 'runs a timer event, and leaves the timer due',
    caughtBy: 'a-timer-on-full-disks.txt',
    file: 'dht/objects/src/events/timers.ts',
    find: 'due: due + every * (missed + 1)',
    replace: 'due'
  },
  {
    what: 'runs the timer event of an object at every home',
    caughtBy: 'answered-for-its-own-retry.txt',
    file: 'dht/replication/src/duties/timers.ts',
    find: '+ homesBefore * options.timerPatienceMs',
    replace: ''
  },
  {
    what: 'never retries a timer event that failed',
    caughtBy: 'a-timer-on-full-disks.txt',
    file: 'dht/replication/src/duties/timers.ts',
    find: 'const tries = alarm.tries + 1',
    replace: "alarm.nextDue = 'none'; return; const tries = 0"
  },
  {
    what: 'reads only the first page of its timers',
    caughtBy: 147,
    file: 'dht/replication/src/duties/timers.ts',
    find: 'const isNeeded = !this.#isComplete &&',
    replace: 'const isNeeded = false &&'
  },
  {
    what: 'forgets which timer events its replica has run',
    caughtBy: 'a-timer-on-full-disks.txt',
    file: 'dht/objects/src/steps/edits.ts',
    find: 'packLocal(born, local, ticks)',
    replace: 'packLocal(born, local, ticks.size < 0 ? ticks : undefined)'
  },
  {
    what: 'loses the timers of versions when it merges them',
    caughtBy: 'diaries-across-a-partition.txt',
    file: 'dht/model/src/record/reconcile.ts',
    find: 'version = withTimers(version, timers)',
    replace: 'version = withTimers(version, [])'
  },
  {
    what: 'never reads the timers from its disk',
    caughtBy: 'answered-for-its-own-retry.txt',
    file: 'dht/replication/src/duties/timers.ts',
    find: 'const reading = this.#reading',
    replace: "return; const reading = 'nothing'"
  }
]

export const BYSTANDERS: readonly Mutation[] = [
  {
    what: 'takes an idle tick for a write',
    caughtBy: 'ticks-across-a-partition.txt',
    file: 'dht/objects/src/events/tick.ts',
    find: "? 'unchanged'",
    replace: '? undefined'
  },
  {
    what: 'lets a tick that changes the state bring back replaced code',
    caughtBy: 'ticks-across-a-partition.txt',
    file: 'dht/objects/src/events/tick.ts',
    find: ": 'changed'",
    replace: ': undefined'
  },
  {
    what: 'takes a stored merge for a write',
    caughtBy: 'merged-alone-and-deleted.txt',
    file: 'dht/objects/src/steps/edits.ts',
    find: 'if (dot === UNSTORED)',
    replace: 'if (true)'
  },
  {
    what: 'merges the timers of an outranked rival',
    caughtBy: 'a-rival-with-a-timer.txt',
    file: 'dht/objects/src/events/merge.ts',
    find: 'const members = speakersOf(facts, group)',
    replace: 'const members = group'
  },
  {
    what: 'charges a refused put to the object',
    caughtBy: 'refused-again-and-again.txt',
    file: 'dht/objects/src/turns/accounting.ts',
    find: 'hasWritten ? spender : senderOf(turn, spender)',
    replace: 'spender'
  },
  {
    what: 'stores a dry run',
    caughtBy: 'ticks-across-a-partition.txt',
    file: 'dht/objects/src/steps/next-step.ts',
    find: 'isDryRun(facts.request) ?',
    replace: 'false ?'
  },
  {
    what: 'takes its clock for wrong if half of its peers say so',
    caughtBy: 'overruled-by-one-clock-of-two.txt',
    file: 'dht/membership/src/peers/clocks.ts',
    find: 'Math.min(Math.max(this.#ownOffset, lower), upper)',
    replace: 'upper'
  },
  {
    what: 'recovers a group at a node that no member would follow',
    caughtBy: 'recovered-where-no-member-follows.txt',
    file: 'ordered/order/src/origin/status-poll.ts',
    find: 'isFollowed(node, reports)',
    replace: 'true'
  }
]

export const MERGES: readonly Mutation[] = [
  {
    what: 'counts the equal results of different requests as one',
    caughtBy: 'conflicts-across-a-partition.txt',
    file: 'dht/model/src/record/reconcile.ts',
    find: 'a.requests === b.requests &&',
    replace: ''
  },
  {
    what: 'claims one value for conflicting versions',
    caughtBy: 'conflicts-across-a-partition.txt',
    file: 'dht/objects/src/events/get.ts',
    find: 'areAllBlind(deciding))',
    replace: 'true)'
  },
  {
    what: 'takes plain values without a context for a conflict',
    caughtBy: 'conflicts-across-a-partition.txt',
    file: 'dht/objects/src/events/get.ts',
    find: 'areAllBlind(deciding))',
    replace: 'false)'
  },
  {
    what: 'lets the latest plain value win although it has a context',
    caughtBy: 'conflicts-across-a-partition.txt',
    file: 'dht/objects/src/steps/requests-of-state.ts',
    find: 'replacesUnseen(request) && ',
    replace: ''
  },
  {
    what: 'takes the earliest plain value for the value',
    caughtBy: 'conflicts-across-a-partition.txt',
    file: 'dht/model/src/record/siblings.ts',
    find: 'timeOf(a) - timeOf(b)',
    replace: 'timeOf(b) - timeOf(a)'
  },
  {
    what: 'ends a concurrent write with the shorter lifetime',
    caughtBy: 'diaries-across-a-partition.txt',
    file: 'dht/model/src/record/reconcile.ts',
    find: '? [] : writers',
    replace: '? [] : []'
  },
  {
    what: 'does not run a timer again for a write that it has missed',
    caughtBy: 'diaries-across-a-partition.txt',
    file: 'dht/model/src/record/reconcile.ts',
    find: 'waiting.every !== undefined',
    replace: 'true'
  }
]

const BUDGETS: readonly Mutation[] = [
  {
    what: 'runs handlers of objects without budget',
    caughtBy: 'trusted-before-meeting-anybody.txt',
    file: 'dht/objects/src/budgets/spending.ts',
    find: 'if (summary.waitMs > 0)',
    replace: 'if (summary.waitMs > Number.MAX_VALUE)'
  },
  {
    what: 'fills the budgets of objects twice as fast',
    caughtBy: 'trusted-before-meeting-anybody.txt',
    file: 'dht/objects/src/budgets/ledger.ts',
    find: 'gain: perMinute / MINUTE_MS',
    replace: 'gain: (2 * perMinute) / MINUTE_MS'
  },
  {
    what: 'forgets the overdrafts of objects',
    caughtBy: 'trusted-before-meeting-anybody.txt',
    file: 'dht/objects/src/budgets/ledger.ts',
    find: 'if (hasDebt) {',
    replace: 'if (hasDebt) this.#inDebt.delete(name)\n    else if (hasDebt) {'
  },
  {
    what: 'runs more handlers than the CPU share of the node allows',
    caughtBy: 'busy-home-and-a-stranger.txt',
    file: 'dht/objects/src/budgets/spending.ts',
    find: 'if (retryAfterMs === 0) return undefined',
    replace: 'if (retryAfterMs >= 0) return undefined'
  },
  {
    what: 'runs the first handler of an event before it checks the budget',
    caughtBy: 'busy-home-and-a-stranger.txt',
    file: 'dht/objects/src/objects.ts',
    find: 'if (isFirstHandler)',
    replace: 'if (false)'
  },
  {
    what: 'forgets overdrafts when it restarts',
    caughtBy: 'restarted-with-an-overdraft.txt',
    file: 'dht/objects/src/budgets/debts.ts',
    find: 'if (state !== undefined)\n        this.#ledgers',
    replace: 'if (state === undefined) this.#ledgers'
  },
  {
    what: 'exceeds the room of an owner',
    caughtBy: 'full-when-it-became-the-latest.txt',
    file: 'dht/replication/src/replica/stored-bytes.ts',
    find: 'owner === NO_OWNER || used <= allowed)',
    replace: 'owner === NO_OWNER || used <= allowed + 1e9)'
  },
  {
    what: 'exceeds the room for all objects',
    caughtBy: 17,
    file: 'dht/replication/src/replica/stored-bytes.ts',
    find: 'if (all <= 0 || used <= allowed)',
    replace: 'if (all <= 0 || used <= allowed + 1e9)'
  },
  {
    what: 'lets local state grow though its owner has no room',
    caughtBy: 'greeted-by-a-full-owner.txt',
    file: 'dht/replication/src/replica/stored-bytes.ts',
    find: 'edits.length === 0 && local === undefined &&',
    replace: 'edits.length === 0 &&'
  },
  {
    what: 'does not count the sizes of its copies',
    caughtBy: 'full-when-it-became-the-latest.txt',
    file: 'dht/replication/src/replica/trees.ts',
    find: 'this.storage.add(held)',
    replace: 'this.storage.add(held.slice(1))'
  }
]

const CALLS: readonly Mutation[] = [
  {
    what: 'forgets a handler that waits',
    caughtBy: 2,
    file: 'dht/objects/src/handlers/chains.ts',
    find: 'this.#chains.set(turn.id, chain)',
    replace: ''
  },
  {
    way: 'one-replica',
    what: 'continues a handler before all its answers have come',
    caughtBy: 'asked-for-by-several-at-once.txt',
    file: 'dht/request-path/src/calls.ts',
    find: 'if (answers.size < nodes.length) return',
    replace: 'if (answers.size < nodes.length - 1) return'
  },
  {
    what: 'runs the next event while a handler waits',
    caughtBy: 13,
    file: 'dht/objects/src/turns/mailbox.ts',
    find: 'inside !== undefined ||',
    replace: '(inside !== undefined && queue.length < 2) ||'
  }
]

const LEASES: readonly Mutation[] = [
  {
    what: 'never lets a lease end',
    caughtBy: 'chosen-on-a-broken-disk.txt',
    file: 'dht/replication/src/leases/leases.ts',
    find: '!lease.isDead &&\n      lease.until > this.#init.now()',
    replace: '!lease.isDead'
  },
  {
    what: 'drops copies while their leases last',
    caughtBy: 'back-while-the-others-vouched.txt',
    file: 'dht/replication/src/repair/leftovers.ts',
    find: 'handoff.hints.keeps(key) || leases.holds(key)',
    replace: 'handoff.hints.keeps(key)'
  },
  {
    what: 'does not send the homes what only a leased copy knows',
    caughtBy: 'leased-and-ahead.txt',
    file: 'dht/replication/src/repair/leftovers.ts',
    find: 'this.#isProtected(key) && !leases.isAhead(key)',
    replace: '(this.#isProtected(key) || leases.isAhead(key))'
  },
  {
    what: 'empties a leased copy when it receives a write',
    caughtBy: 'back-while-the-others-vouched.txt',
    file: 'dht/replication/src/replica/serving.ts',
    find: 'const change: Change = { record,',
    replace:
      'const change: Change = { record: this.#init.leases.holds(key) ? { ...record, siblings: [] } : record,'
  }
]

/**
 * The textbook faults. Each also fails a test of packages/ordered/order (../raft-faults.test.ts).
 */
export const RAFT: readonly Mutation[] = [
  {
    what: 'votes for a shorter log',
    caughtBy: 'paused-leader-with-waiting-reads.txt',
    file: 'ordered/order/src/raft/raft.ts',
    find: 'isFree && !isBehind(last, this.log.last)',
    replace: 'isFree'
  },
  {
    what: 'acknowledges entries before they are durable',
    caughtBy: 56,
    file: 'ordered/order/src/raft/raft.ts',
    find: 'this.whenDurable(() => this.#init.send(to, answer, mayWait))',
    replace: 'this.#init.send(to, answer, mayWait)'
  },
  {
    what: 'commits beyond the matched index',
    caughtBy: 37,
    file: 'ordered/order/src/raft/raft.ts',
    find: 'Math.min(commit, index)',
    replace: 'Math.min(commit, log.last.index)'
  },
  {
    what: 'votes twice in a term',
    caughtBy: 42,
    file: 'ordered/order/src/raft/raft.ts',
    find: ' && (this.#votedFor ?? from) === from',
    replace: ''
  },
  {
    what: 'sends its vote before it is durable',
    caughtBy: 1,
    file: 'ordered/order/src/raft/raft.ts',
    find: 'this.whenDurable(() => this.#init.send(from, answer))',
    replace: 'this.#init.send(from, answer)'
  }
]

const ORDERED: readonly Mutation[] = [
  {
    what: 'keeps its vote in a group although it has lost its disk',
    caughtBy: 5,
    file: 'ordered/order/src/groups/local-groups.ts',
    find: 'const joined = this.groupAt(index, epoch)',
    replace: `if (message.type === 'raft' && message.rpc.type === 'vote' && !this.#places.has(index)) {
      this.#storeMember(index, epoch, message.to, 0, { index: 0, term: 0, members: NO_MEMBERS })
      return this.#reload(index, epoch, () => this.receive(from, message))
    }
    const joined = this.groupAt(index, epoch)`
  },
  {
    what: 'drops a leaving voter that nobody has replaced',
    caughtBy: 157,
    file: 'ordered/order/src/groups/reconfiguration.ts',
    find: 'const leaving = intact.filter((member) => !voters.includes(member))',
    replace: 'const leaving = intact.slice(0, 0)'
  },
  {
    what: 'trusts its own log just after a start',
    caughtBy: 67,
    file: 'ordered/order/src/groups/group.ts',
    find: 'if (others.length > 0)\n      this.#probation',
    replace: 'if (others.length < 0) this.#probation'
  },
  {
    what: 'keeps its memberships when it starts on a backup',
    caughtBy: 82,
    file: 'ordered/order/src/disk/members.ts',
    find: 'return member === undefined ? [] : [[key, MEMBER.encode({ epoch })]]',
    replace: 'return []'
  },
  {
    what: 'answers an ordered read without confirming that it still leads',
    caughtBy: 'paused-leader-with-waiting-reads.txt',
    file: 'ordered/order/src/raft/leader.ts',
    find: 'round: this.#round + 1, release',
    replace: 'round: 0, release'
  },
  {
    what: 'changes the members of a group in one step',
    caughtBy: 8,
    file: 'ordered/order/src/raft/leader.ts',
    find: 'this.append([], { voters, outgoing, ',
    replace: 'this.append([], { voters, '
  },
  {
    what: 'leaves the receipt out of an entry',
    caughtBy: 2,
    file: 'ordered/order/src/objects/event-logger.ts',
    find: 'const changes = [...receipt, ',
    replace: 'const changes = ['
  },
  {
    what: 'forgets the sessions when it becomes the leader',
    caughtBy: 3,
    file: 'ordered/order/src/objects/sessions.ts',
    find: 'const value = this.#view.read(key)',
    replace: 'const value = undefined as Uint8Array | undefined'
  },
  {
    what: 'forgets the answers of a session before its client has them',
    caughtBy: 1,
    file: 'ordered/order/src/objects/sessions.ts',
    find: '    this.#needed.push(page)\n    return [page.key',
    replace: '    this.#pageOf.clear()\n    return [page.key'
  },
  {
    what: 'commits an entry of an earlier term by counting its copies',
    caughtBy: 'paused-leader-with-waiting-reads.txt',
    file: 'ordered/order/src/raft/leader.ts',
    find: 'index > this.#commit && index >= this.#first',
    replace: 'index > this.#commit'
  },
  {
    what: 'lists only the rows that a checkpoint has stored',
    caughtBy: 1,
    file: 'ordered/order/src/objects/view.ts',
    find: 'return this.#unapplied.over(this.#log.scan(span), span)',
    replace: `if (span.after.startsWith('x')) return this.#log.scan(span)
    return this.#unapplied.over(this.#log.scan(span), span)`
  },
  {
    what: 'uses a cache although another leader has changed the object',
    caughtBy: 1,
    file: 'dht/objects/src/ordered/cache-stamps.ts',
    family: 'o',
    find: 'found.term === facts?.term && sameDot(found.dot, version.dot)',
    replace: 'true'
  },
  {
    what: 'keeps the cache of a run that it has discarded',
    caughtBy: 4,
    file: 'dht/objects/src/turns/handler-runs.ts',
    family: 'o',
    find: 'chains.ended(turn.id)',
    replace:
      'chains.ended(turn.id); this.#parts.cacheStamps.wrote({ ...turn, outcomes: [outcome] })'
  },
  {
    what: 'leaves rows out of a snapshot',
    caughtBy: 1,
    file: 'ordered/order/src/raft/log.ts',
    find: '      pairs.push(pair)',
    replace: "      if (!pair[0].startsWith('x')) pairs.push(pair)"
  }
]

const OUTBOX: readonly Mutation[] = [
  {
    what: 'sends before the event is committed',
    caughtBy: 5,
    file: 'ordered/order/src/objects/event-logger.ts',
    find: 'run.afterwards(added.committed)',
    replace: 'added.committed()'
  },
  {
    what: 'forgets the outbox when it becomes the leader',
    caughtBy: 10,
    file: 'ordered/order/src/outbox/outbox.ts',
    find: 'of inherited) this.#enqueue(entry)',
    replace: 'of inherited) this.pending.remove(entry)'
  },
  {
    what: 'runs a repeated message again',
    caughtBy: 10,
    file: 'ordered/order/src/outbox/inbox.ts',
    find: 'received.find(([other]) => other === serial)?.[1] ?? (isOld',
    replace: '(isOld'
  },
  {
    what: 'keeps only the last answer of a batch of messages',
    caughtBy: 15,
    file: 'ordered/order/src/outbox/inbox.ts',
    find: '[...kept, [letter.serial, answer]]',
    replace: '[[letter.serial, answer]]'
  },
  {
    what: 'sweeps the answers to messages before their senders have them',
    caughtBy: 50,
    file: 'ordered/order/src/outbox/inbox.ts',
    find: '([serial]) => serial < floor',
    replace: '() => true'
  },
  {
    what: 'gives a webhook a new id for each attempt',
    caughtBy: 10,
    file: 'ordered/order/src/outbox/outbox.ts',
    find: 'id: this.pending.idOf(entry), from',
    replace: 'id: this.pending.idOf(entry) + attempts, from'
  }
]

const INDEXES: readonly Mutation[] = [
  {
    what: 'keeps the former entry of an index',
    caughtBy: 6,
    file: 'ordered/order/src/indexes/group-indexes.ts',
    find: 'if (!is.entries.has(position)) changes.push(',
    replace: 'if (is.entries.size === 0) changes.push('
  },
  {
    what: 'leaves the calls of a batch out of an index',
    caughtBy: 6,
    file: 'ordered/order/src/objects/open-entry.ts',
    find: '      known.after = after\n',
    replace: '      Object.assign(known, { before: known.after, after })\n'
  },
  {
    what: 'skips the first instance of a build',
    caughtBy: 6,
    file: 'ordered/order/src/indexes/group-indexes.ts',
    find: 'version === undefined ? DAMAGED : indexedIn(',
    replace: 'version === undefined || scanned === 0 ? DAMAGED : indexedIn('
  },
  {
    what: 'answers a query before what it has read is committed',
    caughtBy: 86,
    file: 'ordered/order/src/indexes/server.ts',
    find: 'if (behind.length === 0) return reply(result)',
    replace: 'if (behind.length >= 0) return reply(result)'
  },
  {
    what: 'takes a unique key that another group has announced',
    caughtBy: 11,
    file: 'ordered/order/src/indexes/claims.ts',
    find: 'return this.#announced.has(id + key)',
    replace: 'return false'
  },
  {
    what: 'takes a unique key without announcing it',
    caughtBy: 11,
    file: 'ordered/order/src/indexes/claims.ts',
    find: 'if (obstacle === undefined && claim.isAnnounced)',
    replace: 'if (obstacle === undefined)'
  },
  {
    what: 'keeps its claim to a unique key after the event',
    caughtBy: 11,
    file: 'ordered/order/src/objects/service.ts',
    find: 'if (run.claim !== undefined) this.indexes.claims.release(run.claim)',
    replace: ''
  }
]

const ODD_PARTICIPANTS: readonly Mutation[] = [
  {
    what: 'lets a request fail at the limits of one odd node',
    family: 'x',
    caughtBy: 10,
    file: 'dht/request-path/src/request/declining.ts',
    find: 'return details?.method === undefined && LIMIT_CODES',
    replace: 'return false && LIMIT_CODES'
  }
]

export const OPEN_NETWORK: readonly Mutation[] = [
  {
    what: 'takes homes that have crashed for replaced',
    caughtBy: 'a key stays taken while all its homes are down',
    file: 'dht/replication/src/repair/outages/view.ts',
    find: "handedOver.get(word) ? 'replaced' : 'missing'",
    replace: "'replaced'"
  },
  {
    what: 'inherits no doubt from the former homes',
    caughtBy: 'a key stays taken when all that saw its homes go have left',
    file: 'dht/replication/src/repair/inheritance.ts',
    find: 'intersection(claim.doubt.spans, own)',
    replace: '[]'
  },
  {
    what: 'merges a record that supersedes a guard without naming it',
    caughtBy: 'a stranger cannot write over a guard',
    file: 'dht/replication/src/replica/senders.ts',
    find: "return 'forged'",
    replace: "return 'proved'"
  },
  {
    what: 'never ends the tenure of a former home',
    caughtBy: 'a node that once had a copy cannot write over a guard later',
    file: 'dht/membership/src/peers/tenures.ts',
    find: '.filter(isSteady).length >= n',
    replace: '.filter(isSteady).length > n'
  },
  {
    what: 'casts no vote for the object that it held before a rival came',
    caughtBy: 'a home that brings in a rival is outvoted, whatever its clock says',
    file: 'dht/model/src/record/seniority.ts',
    find: 'context === merged.context ? merged : { ...merged, context }',
    replace: 'merged'
  },
  {
    what: "screens a stranger's answer before the homes have answered",
    caughtBy: 'a stranger cannot answer a read in place of slow homes',
    file: 'dht/replication/src/coordinate/screening.ts',
    find: 'if (!isNext) continue',
    replace: ''
  },
  {
    what: 'believes a node that no witness names',
    caughtBy: 'a stranger cannot end a group by announcing a later epoch, even during an election',
    file: 'ordered/order/src/groups/witnesses.ts',
    find: 'if (!this.#isNamed(group, node)) return false\n    this.#believed',
    replace: 'this.#believed'
  },
  {
    what: 'ends its probation at once',
    caughtBy: 'a crowd that comes and crashes takes no write along',
    file: 'dht/membership/src/overlay/standing.ts',
    find: 'now() + options.probationMs',
    replace: 'now()'
  }
]

export const MUTATIONS: readonly Mutation[] = [
  ...ABSENCE,
  ...ANTI_ENTROPY,
  ...REQUESTS,
  ...OWNED_KEYS,
  ...BATCHES,
  ...REPLICATION,
  ...WATCHING,
  ...OBJECTS,
  ...MODEL,
  ...MEMBERSHIP,
  ...TIMERS,
  ...BYSTANDERS,
  ...MERGES,
  ...BUDGETS,
  ...CALLS,
  ...LEASES,
  ...RAFT,
  ...ORDERED,
  ...OUTBOX,
  ...INDEXES,
  ...ODD_PARTICIPANTS,
  ...OPEN_NETWORK
]
