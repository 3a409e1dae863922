// halley compact: makes a running node release the disk space of deleted objects.

import {
  ask,
  type Command,
  firstNode,
  grouped,
  type NodeOptions,
  type Terminal
} from '@halley/cli-kit'
import type { Compacted } from 'halley'

/** The timeout is long, because a node copies its whole database, and answers when that is done. */
const TIMEOUT_MS = 24 * 3_600_000

export function addCompact(program: Command, terminal: Terminal): void {
  program
    .command('compact')
    .description(
      'Reclaim the disk space of deleted objects. The node keeps serving requests meanwhile.'
    )
    .withNode()
    .examples('halley compact --node http://127.0.0.1:7070')
    .action(async ({ json, ...target }: NodeOptions) => {
      const apiRequest = { method: 'POST', path: '/v1/compact', extraMs: TIMEOUT_MS } as const
      const { body } = await ask<Compacted>(firstNode(target), apiRequest)
      terminal.out(json ? JSON.stringify(body) : show(body))
    })
}

function show({ databaseBytes, freedBytes }: Compacted): string {
  return `${megabytes(freedBytes)} MB were given back; the database takes ${megabytes(databaseBytes)} MB`
}

function megabytes(bytes: number): string {
  return grouped(Math.round(bytes / 1e6))
}
