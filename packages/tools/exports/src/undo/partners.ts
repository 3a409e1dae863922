// Finds the partners of a class, for an undo: the classes and workflows with which it exchanges
// messages, directly or through others. A transfer by message, as of money, changes both its ends.
// So it survives an undo only if both ends are restored, or neither has changed.
//
// A link is a pair of classes that exchange messages. There are two ways to find links. The Raft
// groups count the messages between classes, so an undo takes the pairs whose counts have changed
// since its save. Where there are no counts to compare, the classes' code is searched for sends
// instead, and in doubt two classes are linked. That is the case when a save is made, and has to
// include all that `--all` may need, and for a backup or a save without counts.
import { CliError, isTransient, type Retries } from '@halley/cli-kit'
import type { ClassView } from 'halley'
import { deployedSource } from './classes.ts'

/** The numbers of messages that have taken effect, by `SENDER/RECEIVER`. */
export type Traffic = Readonly<Record<string, number>>

/**
 * The cluster's counts. Undefined if some node does not count messages, or does not give its counts
 * to the node that is asked.
 */
export async function trafficOf(retries: Retries): Promise<Traffic | undefined> {
  try {
    return (await retries.get<{ counts: Traffic }>('/v1/sends/traffic')).counts
  } catch (error) {
    if (error instanceof CliError && !isTransient(error)) return undefined
    throw error
  }
}

/** The pairs of classes whose counts differ. */
export function linksSince(before: Traffic, now: Traffic): string[][] {
  return Object.keys({ ...before, ...now }).flatMap((pair) =>
    before[pair] === now[pair] ? [] : [pair.split('/')]
  )
}

/** One version of an ordered class, or of a workflow. */
export interface ClassCode {
  readonly name: string
  readonly code: string
  readonly isWorkflow?: boolean | undefined
}

/**
 * A call that sends a message, with the receiver's class if the code spells it out:
 * `comet.send("account/ann"` gives `send` and `account`. The bundler may add a number to the name
 * `comet`.
 */
const SEND = /\bcomet\d*\.(send|object|workflow)\((?:["'`]([\w-]+)["'`/])?/g

/**
 * `static senders`, in which a class names the classes that may send to it. The group has its lists
 * if the code spells them out.
 */
const SENDERS = /(?:\bstatic |\.)senders ?= ?(\{[^{}]*\})?/g

/** What a version says about its messages. */
interface Mail extends Omit<ClassCode, 'code'> {
  readonly sends: readonly { readonly call: string | undefined; readonly to: string | undefined }[]
  /** The text of its `static senders`. */
  readonly senders: string
  readonly takesAnySender: boolean
}

/** The pairs of classes whose code may exchange messages. */
export function possibleLinks(versions: readonly ClassCode[]): string[][] {
  const all = versions.map(mailOf)
  return all.flatMap((sender) =>
    all
      .filter((receiver) => maySend(sender, receiver))
      .map((receiver) => [sender.name, receiver.name])
  )
}

/**
 * The pairs that have ever exchanged messages, or whose code could.
 * @param coming code that is about to be deployed
 */
export async function knownLinks(
  present: readonly ClassView[],
  traffic: Traffic | undefined,
  retries: Retries,
  coming: readonly ClassCode[] = []
): Promise<string[][]> {
  return [
    ...possibleLinks([...(await runningCode(present, retries)), ...coming]),
    ...linksSince({}, traffic ?? {})
  ]
}

/** The classes in `names` that have a link, and all their partners. */
export function partnersOf(names: readonly string[], links: readonly string[][]): string[] {
  const linkedTo = (name: string): string[] => links.filter((ends) => ends.includes(name)).flat()
  const partners = new Set(names.flatMap(linkedTo))
  // The loop also visits the names that it adds, and so finds the indirect partners.
  for (const name of partners) for (const other of linkedTo(name)) partners.add(other)
  return [...partners].sort()
}

function mailOf({ code, ...version }: ClassCode): Mail {
  const lists = Array.from(code.matchAll(SENDERS), ([, list]) => list)
  // A list is unclear if it is not spelt out, or has "*" or a variable in it.
  const isUnclear = (list: string | undefined) =>
    list === undefined || /"\*"|[:,[] ?[\w.]+[,\]}]/.test(list)
  // Every bundle has one onMessage of Halley's own, so only a second one is the author's.
  const hasOnMessage = (code.match(/\bonMessage\(/g)?.length ?? 0) > 1
  const calls = Array.from(code.matchAll(SEND), ([, call, to]) => ({ call, to }))
  return {
    ...version,
    // In a class, comet.object only reads.
    sends: calls.filter(({ call }) => version.isWorkflow || call !== 'object'),
    senders: lists.join(),
    takesAnySender: hasOnMessage || lists.some(isUnclear)
  }
}

/**
 * Whether the sender's code may send a message to the receiver. It may if either one's code names
 * the other. A send whose receiver is computed may go to any class that could take it.
 */
function maySend(sender: Mail, receiver: Mail): boolean {
  if (receiver.senders.includes(`"${sender.name}"`)) return true
  return sender.sends.some(({ call, to }) => {
    if (to !== undefined) return to === receiver.name
    if (receiver.isWorkflow) return call === 'workflow'
    return call === 'object' || (call === 'send' && receiver.takesAnySender)
  })
}

/**
 * The code that the ordered classes and workflows run.
 * @param first gives the earliest version of a class that matters
 */
export async function runningCode(
  classes: readonly ClassView[],
  retries: Retries,
  first: (view: ClassView) => number = ({ stable }) => stable
): Promise<ClassCode[]> {
  const found: ClassCode[] = []
  for (const view of classes.filter(({ ordered }) => ordered)) {
    const { name, isWorkflow } = view
    // Runs keep the code with which they began.
    const versions = view.versions.filter(({ version }) => isWorkflow || version >= first(view))
    for (const hash of new Set(versions.map(({ hash }) => hash))) {
      const code = await deployedSource(retries, hash)
      if (code !== undefined) found.push({ name, code, isWorkflow })
    }
  }
  return found
}
