// The operations that crossing.test.ts runs on the two sides of a partition ("near" and "far").
// Each says only how it is carried out: what it should do is learnt by running it on one node.
import {
  asOwner,
  type Change,
  changeByGet,
  changeByPut,
  HEIR,
  objectCode,
  type Release,
  type Subject,
  type Variant
} from './subjects.ts'

/** `tag` is the operation's name, with a prime if it is the second of its kind. */
type Send = (subject: Subject, tag: string) => Promise<unknown>

export type Operation = {
  readonly name: string
  readonly isDeploy?: true
  /**
   * Only the near side has the node that created the object, and the majority that the deploy of a
   * class needs.
   */
  readonly isNearOnly?: true
} & (
  | { readonly kind: 'write' | 'delete'; readonly send: Send }
  /**
   * A timer falls due on both sides. Its tick changes the object on one side or on both, and may
   * set a timer for `next`.
   */
  | { readonly kind: 'tick'; readonly isOnBothSides: boolean; readonly next?: number }
  | { readonly kind: 'class deploy'; readonly release: Release }
)

/** Every object begins with this timer, and with a lifetime of 12 minutes. */
export const FIRST_TIMERS = { deadline: 300 }

const write = (name: string, send: Send): Operation => ({ name, kind: 'write', send })

const deploying = (name: string, send: Send): Operation => ({
  ...write(name, send),
  isDeploy: true
})

const update = (name: string, change: (tag: string) => Change): Operation =>
  write(name, (subject, tag) => changeByPut(subject, change(tag)))

function deploy({ variant, node, key }: Subject, release: Release, options = {}): Promise<unknown> {
  return node.deploy(key, {
    code: objectCode(variant, release),
    update: true,
    ...asOwner(variant),
    ...options
  })
}

const DELETE: Operation = {
  name: 'delete',
  kind: 'delete',
  send: ({ node, key }) => node.delete(key)
}

const OF_ALL: readonly Operation[] = [
  update('update', (mark) => ({ mark })),
  write('get', (subject, mark) => changeByGet(subject, { mark })),
  update('set-timer', (tag) => ({ timers: { [tag]: 330 } })),
  update('postpone', () => ({ timers: { deadline: 360 } })),
  update('bring-forward', () => ({ timers: { deadline: 240 } })),
  update('clear-timer', () => ({ clear: 'deadline' })),
  update('renew', (mark) => ({ mark, timers: { deadline: 360 } })),
  update('prolong', () => ({ replication: { lifetime: '15m' } })),
  update('shorten', () => ({ replication: { lifetime: '9m' } })),
  update('quorum', () => ({ replication: { n: 4 } })),
  { name: 'tick', kind: 'tick', isOnBothSides: false },
  { name: 'both-tick', kind: 'tick', isOnBothSides: true, next: 270 },
  DELETE
]

/** None of these names a timer or a lifetime. The object begins with the job `first`. */
const OF_JOBS: readonly Operation[] = [
  ...['soon', 'early', 'late', 'last'].map((job) => update(`open-${job}`, () => ({ mark: job }))),
  ...['first', 'early', 'last'].map((job) =>
    update(`close-${job}`, () => ({ mark: `done-${job}` }))
  ),
  write('get', (subject, mark) => changeByGet(subject, { mark })),
  { name: 'tick', kind: 'tick', isOnBothSides: false },
  DELETE
]

const OF_OBJECTS: readonly Operation[] = [
  deploying('deploy', (subject) => deploy(subject, 2)),
  deploying('reshape', (subject) => deploy(subject, 3))
]

const OF_OWNERS: readonly Operation[] = [
  deploying('transfer', async (subject) => {
    await deploy(subject, 1, { handTo: HEIR.publicKey })
    await deploy(subject, 1, { ownerKey: HEIR.privateKey, adopt: true })
  }),
  deploying('give-up', (subject) => deploy(subject, 2, { handTo: 'nobody' }))
]

const OF_CLASSES: readonly Operation[] = [
  { name: 'deploy', kind: 'class deploy', release: 2, isDeploy: true, isNearOnly: true },
  { name: 'reshape', kind: 'class deploy', release: 3, isDeploy: true, isNearOnly: true }
]

export function operationsOf({
  isClass,
  hasOwner,
  hasJobs,
  isOpen
}: Variant): readonly Operation[] {
  const common = hasJobs ? OF_JOBS : OF_ALL
  if (isClass) return [...common, ...OF_CLASSES]
  if (hasOwner) return [...common, ...OF_OBJECTS, ...OF_OWNERS]
  return [
    ...common,
    ...OF_OBJECTS.map((one): Operation => (isOpen ? { ...one, isNearOnly: true } : one))
  ]
}
