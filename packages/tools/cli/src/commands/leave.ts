// halley leave: permanently removes a node from the ring, the explicit membership list of a cluster
// with ring placement (docs/operate/layout.md).
//
//   halley leave --self   the addressed node hands its copies to the nodes that take over its keys,
//                         and then stops
//   halley leave ID       removes another member, which will never come back
//   halley leave          like --self, but after a warning: a script may have run
//                         `halley leave $ID` with an empty variable
import { setTimeout } from 'node:timers/promises'
import {
  ask,
  CliError,
  type Command,
  firstNode,
  getJson,
  grouped,
  hasCode,
  type NodeOptions,
  oneNode,
  type Target,
  type Terminal,
  tokenArgument
} from '@halley/cli-kit'
import type { RingView } from 'halley'

interface LeaveCommand extends NodeOptions {
  readonly self?: boolean
}

/** Without a terminal, a bare `halley leave` proceeds this many milliseconds after the warning. */
const WARNING_MS = 10_000

/** How often the node is asked for its progress, in milliseconds. */
const POLL_MS = 200

const PHASES = {
  storing: 'storing its departure on the disk',
  telling: 'waiting until another member knows of it',
  moving: 'moving its copies to their new homes',
  gone: 'done'
} as const

export function addLeave(program: Command, terminal: Terminal): void {
  const command = program
    .command('leave')
    .description(
      'Remove a node from the ring permanently. The node may be running, or be a failed member that will never return.'
    )
    .argument('[member]', 'id of the member to remove', tokenArgument)
    .option('--self', 'remove the node to which this command connects')
    .withNode()
    .examples('halley leave --self --node http://127.0.0.1:7070', 'halley leave 12D3KooW…')
    .action((member: string | undefined, options: LeaveCommand) => {
      if (member !== undefined && options.self)
        command.error('error: give either a member or --self')
      return leave(member, options, terminal)
    })
}

/** @param warningMs the time to abort after the warning, if there is no terminal */
export async function leave(
  member: string | undefined,
  { json, self, ...nodes }: LeaveCommand,
  terminal: Terminal,
  warningMs = WARNING_MS
): Promise<void> {
  // Any node can remove a named member, so the first that answers is asked. Without a member, the
  // asked node itself leaves, so the command must not fail over to another.
  const target =
    member === undefined
      ? firstNode(nodes)
      : await oneNode({ ...nodes, json: json === true }, terminal)
  if (member === undefined && !self && !(await isConfirmed(target, terminal, warningMs))) return
  const { body, status } = await ask(target, {
    method: 'POST',
    path: '/v1/leave',
    body: { member }
  })
  const id = String(body.member)
  if (status === 202) await untilGone(id, target, json === true, terminal)
  if (json) terminal.out(JSON.stringify({ event: 'left', member: id }))
  else terminal.out(`${id} has left the ring`)
}

/**
 * Confirms that the node should leave although the command names no member. At a terminal, the user
 * is asked.
 */
async function isConfirmed(
  target: Target,
  terminal: Terminal,
  warningMs: number
): Promise<boolean> {
  const { members, leaving } = await getJson<RingView>(target, '/v1/ring')
  if (leaving !== undefined) return true
  const name = `${members.find((member) => member.self)?.id} at ${target.node}`
  if (terminal.confirm !== undefined) {
    const isConfirmed = await terminal.confirm(`${name} will leave the ring for good. Continue?`)
    if (!isConfirmed) terminal.err('halley: nothing was changed')
    return isConfirmed
  }
  const seconds = warningMs / 1_000
  terminal.err(
    `halley: no member is named, so ${name} will leave the ring for good in ${seconds} s; Ctrl-C stops this, and --self skips the wait`
  )
  await setTimeout(warningMs)
  return true
}

/**
 * Prints the progress until the node has left. The node keeps answering for two seconds after that.
 */
async function untilGone(
  id: string,
  target: Target,
  json: boolean,
  terminal: Terminal
): Promise<void> {
  for (let printed = ''; ; await setTimeout(POLL_MS)) {
    const { leaving, copiesLeft } = await ringOf(id, target)
    if (leaving === undefined || leaving === 'gone') return
    const remaining = copiesLeft === undefined ? '' : `, ${grouped(copiesLeft)} copies remain`
    const progress = `${id} is leaving: ${PHASES[leaving]}${remaining}`
    if (progress !== printed && !json) terminal.out(progress)
    printed = progress
  }
}

async function ringOf(id: string, target: Target): Promise<RingView> {
  try {
    return await getJson<RingView>(target, '/v1/ring')
  } catch (error) {
    if (!hasCode(error, 'NODE_UNREACHABLE')) throw error
    const message = `${id} stopped answering before it had left the ring; start it again, and it will continue to leave`
    throw new CliError('LEAVE_UNKNOWN', message, { node: target.node }, error)
  }
}
