// The commands for sends, which are the messages and webhooks of ordered objects:
//
//   halley failed …          lists, resends and discards those that have failed permanently
//   halley cancel KEY [ID]   gives up those that wait in an outbox

import {
  type Command,
  columns,
  getJson,
  joinPresent,
  keyArgument,
  type NodeOptions,
  objectPath,
  pagesOf,
  plural,
  postJson,
  printableLine,
  type Terminal,
  withQuery
} from '@halley/cli-kit'
import type { FailedPage, FailedSend, Resent } from 'halley'

interface FailedCommand extends NodeOptions {
  readonly id?: string
  readonly to?: string
  readonly all?: boolean
  readonly force?: boolean
  readonly newId?: boolean
}

const PATH = '/v1/sends/failed'

export function addFailed(program: Command, terminal: Terminal): void {
  const parent = program
    .command('failed')
    .description('List, resend or discard webhooks and messages that have failed permanently.')
  for (const add of [addList, addResend, addDiscard]) add(parent, terminal).withNode()
  parent.examples('halley failed list', 'halley failed resend --to payments')
}

function withFilter(command: Command): Command {
  return command
    .argument('[key]', 'select only what this object sent; CLASS/ID for an instance', keyArgument)
    .option('--to <name>', 'select only webhooks to this destination, or messages to this receiver')
    .option('--id <id>', 'select only the webhook or message with this id')
}

function addList(parent: Command, terminal: Terminal): Command {
  return withFilter(parent.command('list'))
    .description(
      'List the webhooks and messages that failed in the last seven days. With --id, the command shows what was sent.'
    )
    .examples('halley failed list --to payments', 'halley failed list order/7')
    .action(async (key: string | undefined, { id, to, json, ...target }: FailedCommand) => {
      const sends: FailedSend[] = []
      const read = (next?: string) =>
        getJson<FailedPage>(target, withQuery(PATH, { key, id, to, next }))
      for await (const page of pagesOf(read)) sends.push(...page.sends)
      sends.sort((a, b) => a.failedAt - b.failedAt)
      terminal.out(json ? JSON.stringify({ sends }) : show(sends))
    })
}

function show(sends: readonly FailedSend[]): string {
  if (sends.length === 0) return 'no failed sends are kept'
  const rows = sends.map(({ failedAt, id, from, kind, method, to, isAnswered, error }) => {
    const what = `${isAnswered ? 'onAnswer of the ' : ''}${kind} ${method} to ${to}`
    return [
      new Date(failedAt).toISOString(),
      id,
      from,
      what,
      `${error.code}: ${error.message}`
    ].map(printableLine)
  })
  const contents = sends.flatMap(({ args, options }) =>
    options === undefined ? [] : printableLine(JSON.stringify({ args, options }))
  )
  return [columns([['failed', 'id', 'sender', 'send', 'error'], ...rows]), ...contents].join('\n')
}

function addResend(parent: Command, terminal: Terminal): Command {
  const command = withFilter(parent.command('resend'))
    .description('Resend failed webhooks, and retry failed onAnswer handlers.')
    .option('--all', 'select all failed webhooks and messages')
    .option(
      '--force',
      'also resend messages, although their senders may already have compensated for the failure'
    )
    .option(
      '--new-id',
      'give webhooks a new Idempotency-Key, in case the destination has cached its error for the old key'
    )
    .examples('halley failed resend --to payments', 'halley failed resend account/ann --force')
    .action(async (key: string | undefined, options: FailedCommand) => {
      const { json, force, newId } = options
      const body = await change<Resent>(command, key, { force, newId })
      const { resent, needForce, skipped } = body
      const parts = [
        `resent ${plural(resent, 'send')}`,
        needForce > 0 && `${plural(needForce, 'message needs', 'messages need')} --force`,
        skipped > 0 && `skipped ${plural(skipped, 'send')} whose failure still waits for onAnswer`
      ]
      terminal.out(json ? JSON.stringify(body) : joinPresent(parts, '; '))
    })
  return command
}

function addDiscard(parent: Command, terminal: Terminal): Command {
  const command = withFilter(parent.command('discard'))
    .description('Discard failed webhooks and messages, so that they can no longer be resent.')
    .option('--all', 'select all failed webhooks and messages')
    .examples('halley failed discard order/7')
    .action(async (key: string | undefined, options: FailedCommand) => {
      const body = await change<{ discarded: number }>(command, key)
      terminal.out(
        options.json ? JSON.stringify(body) : `discarded ${plural(body.discarded, 'send')}`
      )
    })
  return command
}

/** Posts the filter to the route that has the command's name. */
function change<Body>(command: Command, key: string | undefined, more = {}): Promise<Body> {
  const options = command.opts<FailedCommand>()
  const { id, to, all } = options
  if ((key ?? id ?? to ?? all) === undefined)
    command.error('error: name a key, or give --to, --id or --all')
  return postJson(options, `${PATH}/${command.name()}`, { key, id, to, all, ...more })
}

export function addCancel(program: Command, terminal: Terminal): void {
  program
    .command('cancel')
    .description('Cancel an ordered object’s pending webhooks and messages.')
    .argument('<key>', 'key of the sending object; CLASS/ID for an instance', keyArgument)
    .argument('[id]', 'cancel only the webhook or message with this id, which halley inspect shows')
    .option('--force', 'also cancel unanswered messages, which may already have taken effect')
    .withNode()
    .examples('halley cancel order/7', 'halley cancel account/ann --force')
    .action(
      async (key: string, id: string | undefined, options: NodeOptions & { force?: boolean }) => {
        const { force = false, json } = options
        const path = objectPath(key, '/cancel', true)
        const body = await postJson<{ cancelled: number }>(options, path, { id, force })
        const note = force ? '' : '; messages without an answer need --force'
        terminal.out(
          json ? JSON.stringify(body) : `cancelled ${plural(body.cancelled, 'send')}${note}`
        )
      }
    )
}
