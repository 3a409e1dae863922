// `halley dev` for an application: a network of real nodes with its classes, and a server for its
// page, all on loopback.
//
//   browser ──► page server: the files, and halley.json, which names the node
//           └─► node ◄── a deploy at each save of a class

import { aligned, readWebhooks, type Terminal } from '@halley/cli-kit'
import { type Gateway, startGateway } from '@halley/gateway'
import type { ObjectLimits } from '@halley/model'
import type { CreateNodeOptions, HalleyNode } from 'halley'
import { type Project, settingsOf } from '../files.ts'
import { keepDeployed } from './classes.ts'
import type { DevEvent } from './events.ts'
import { startLocalNetwork } from './local-network.ts'
import { PageServer } from './page-server.ts'
import { DevEvents } from './reports.ts'
import { SignIn } from './sign-in.ts'

export interface AppOptions {
  /** Undefined for the usual port, or a free one if that is taken. */
  readonly port?: number
  readonly nodePort?: number
  readonly data?: string
  /** The file of the destinations. */
  readonly webhooks?: string
  readonly user?: string
  readonly claims?: object
  /** Further web pages that may use the nodes, such as those of the author's own server. */
  readonly allowOrigin?: string[]
  /** An identity provider in place of the built-in one. */
  readonly provider?: Pick<CreateNodeOptions, 'jwtKeys' | 'jwtIssuer' | 'jwtAudience'>
  readonly limits: Partial<ObjectLimits>
  readonly json?: boolean
}

const HOST = '127.0.0.1'
const PAGE_PORT = 7080
/** The default of `--node`, so that the other commands find the node. */
const NODE_PORT = 7070

/** Serves until `stopped` resolves. */
export async function serveApp(
  project: Project,
  options: AppOptions,
  stopped: Promise<void>,
  terminal: Terminal
): Promise<void> {
  const { data, limits, provider = {} } = options
  const report = (event: DevEvent): void => {
    if (options.json) terminal.out(JSON.stringify(event))
    else terminal[event.event === 'failed' ? 'err' : 'out'](event.text)
  }
  const events = new DevEvents(report)
  const onError = (error: unknown): void => events.failed(error)
  const signIn = new SignIn(options)
  const pages = new PageServer(project.folder, await settingsOf(project.folder), signIn, onError)
  const closers: (() => Promise<void>)[] = [() => pages.close()]
  try {
    const port = await onPort(options.port, PAGE_PORT, (wanted) => pages.listen(HOST, wanted))
    const node = await startLocalNetwork({
      workers: 1,
      development: true,
      limits,
      ...(data === undefined ? {} : { data }),
      ...(await readWebhooks(options.webhooks)),
      ...(Object.keys(provider).length > 0
        ? provider
        : signIn.nodeOptions(`http://${HOST}:${port}`)),
      onObjectLog: (key, line) => events.logged(key, line)
    })
    closers.unshift(() => node.stop())
    const gateway = await openGateway(node, options, port)
    closers.unshift(() => gateway.stop())
    const classes = await keepDeployed(project, node.classes, events)
    closers.unshift(classes.stop)
    pages.open(gateway.url)
    const page = `http://localhost:${port}`
    const shown = pages.hasIndex ? page : 'none: there is no public/index.html yet'
    const addresses = aligned([
      ['page', options.json ? undefined : shown],
      ['node', gateway.url],
      ['console', `${gateway.url}/console`]
    ])
    const text = [
      addresses,
      ...portNotes(options, port, gateway.url),
      `Each save takes effect at once. Ctrl-C stops${data ? '' : ', and forgets the state'}.`
    ].join('\n')
    report({ event: 'started', text, node: gateway.url, page: `http://${HOST}:${port}` })
    await stopped
  } finally {
    for (const close of closers) await close()
  }
}

/**
 * Says which of the usual ports were taken. Commands and clients would otherwise talk to the
 * program that has them.
 */
function portNotes({ port, nodePort }: AppOptions, pagePort: number, node: string): string[] {
  const notes: string[] = []
  if (port === undefined && pagePort !== PAGE_PORT)
    notes.push(`Port ${PAGE_PORT} is taken, so the page is on ${pagePort}.`)
  if (nodePort === undefined && !node.endsWith(`:${NODE_PORT}`))
    notes.push(
      `Port ${NODE_PORT} is taken, so give your clients this node's address, and commands --node ${node}`
    )
  return notes
}

function openGateway(node: HalleyNode, options: AppOptions, pagePort: number): Promise<Gateway> {
  const own = ['localhost', HOST].map((host) => new URL(`http://${host}:${pagePort}`).origin)
  const origins = [...own, ...(options.allowOrigin ?? [])]
  return onPort(options.nodePort, NODE_PORT, (port) =>
    startGateway(node, { host: HOST, port, origins })
  )
}

/**
 * Listens on the port that the user has chosen. Without one, a free port replaces the usual one if
 * that is taken.
 */
async function onPort<T>(
  chosen: number | undefined,
  usual: number,
  listen: (port: number) => Promise<T>
): Promise<T> {
  try {
    return await listen(chosen ?? usual)
  } catch (error) {
    if (chosen !== undefined || (error as { code?: string }).code !== 'PORT_IN_USE') throw error
    return listen(0)
  }
}
