// halley serve NAME: runs one of the applications of packages/applications/servers on a node that
// has all options of `halley start`.
import { lookup } from 'node:dns/promises'
import { parseArgs } from 'node:util'
import {
  CliError,
  type Command,
  type HostPort,
  hostPortArgument,
  type Terminal
} from '@halley/cli-kit'
import { Argument } from 'commander'
import { type StartCommand, start, tlsOf, withStartFlags } from './start.ts'

interface ServeCommand extends StartCommand {
  readonly address: HostPort
  readonly users?: string
}

const NAMES = ['archive', 'topics', 'telephone', 'web-cache', 'rendezvous']

export function addServe(program: Command, terminal: Terminal): void {
  const command = program
    .command('serve')
    .description(
      'Start a node that runs a built-in application. The command accepts all options of halley start. "halley serve NAME --help" lists the application’s own options.'
    )
    .addArgument(
      new Argument(
        '<name>',
        'archive (restic), topics (ntfy), telephone (SIP), web-cache or rendezvous'
      ).choices(NAMES)
    )
    .allowUnknownOption()
    .allowExcessArguments()
  for (const option of withStartFlags(command).options) option.hideHelp(option.long !== '--json')
  command
    .requiredOption(
      '--address <host:port>',
      'address on which the application serves its clients; without --listen, the node also listens for other nodes on that host',
      hostPortArgument
    )
    .option(
      '--users <file>',
      'file that lists the application’s users, with lines such as "write ann:PASSWORD" and "read *" (default: none, so everybody has access, and --address has to be on loopback)'
    )
    .action((name: string, options: ServeCommand) => serve(command, name, options, terminal))
  // The application's own options are added to the help in this hook. The action would be too late,
  // because --help ends the command before it. Only the named application is loaded.
  let own = ''
  command.addHelpText('after', () => own)
  program.hook('preSubcommand', async ({ args }, chosen) => {
    const name = chosen === command ? args.find((word) => NAMES.includes(word)) : undefined
    if (name === undefined) return
    const { helpOf, loadApplication } = await import('@halley/servers')
    const application = await loadApplication(name)
    command.options.find(({ long }) => long === '--users')?.hideHelp(application.lacks === 'users')
    const rows = helpOf(application)
    own =
      rows.length === 0
        ? `\n${name} has no options of its own.`
        : `\nOptions of ${name}:\n${command.createHelp().list(rows)}`
  })
  command.examples(
    'halley serve archive --address 127.0.0.1:8000 --n 1 --append-only',
    'halley serve topics --address 10.0.0.1:443 --users users --secret-file secret --tls-cert cert.pem --tls-key key.pem',
    'halley serve web-cache --address 10.0.0.1:80 --site www.example.org=http://10.0.0.9:8080'
  )
}

async function serve(
  command: Command,
  name: string,
  options: ServeCommand,
  terminal: Terminal
): Promise<void> {
  const { helpOf, listen, loadApplication } = await import('@halley/servers')
  const application = await loadApplication(name)
  const { address, users } = options
  const tls = tlsOf(options)
  if (application.lacks === 'users' && users !== undefined)
    command.error(`error: ${name} has no users`)
  let given: ReturnType<typeof parseArgs>['values']
  try {
    given = parseArgs({ args: command.args.slice(1), options: application.options ?? {} }).values
  } catch (error) {
    const typed = helpOf(application).map(([option]) => option)
    const own = typed.length === 0 ? '' : `, and ${typed.join(', ')}`
    return command.error(
      `error: ${(error as Error).message.split('. ')[0]}; ${name} takes the options of halley start${own}`
    )
  }
  const failed = (error: Error): never => {
    throw new CliError('APPLICATION_FAILED', `${name} cannot start: ${error.message}`, {}, error)
  }
  const { address: host, family } = await lookup(address.host).catch(failed)
  const serving = { host, port: address.port, given, proxies: options.httpProxy, users, tls }
  const server = {
    flag: '--address',
    host,
    protection: '--users',
    isProtected: users !== undefined
  } as const
  await start(command, options, terminal, {
    name,
    ...(application.lacks !== 'users' && { server }),
    listen: [`/ip${family}/${host}/tcp/0`],
    tuning: application.tuning,
    begin: (node, warn) => listen(application, node, { ...serving, warn }).catch(failed)
  })
}
