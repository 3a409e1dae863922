// The part of `node.classes` that a deploy needs (deploy.ts), for a node that is reached over HTTP.

import { ask, classPath, type Target } from '@halley/cli-kit'
import { warningsIn } from '@halley/model'
import type { ClassView, TriedUpgrade } from 'halley'
import type { Cluster } from './deploy.ts'

/** The timeout for a dry run of upgrades. It is long, because one upgrade may take as long as its limits allow. */
const TRYING_MS = 600_000

export function remoteClasses(target: Target): Cluster {
  return {
    list: async () => (await ask(target, { method: 'GET', path: '/v1/classes' })).body.classes as ClassView[],
    deploy: async (name, { code, ...query }) => {
      const path = `${classPath(name)}?${queryOf(query)}`
      const { body } = await ask(target, { method: 'PUT', path, body: { code } })
      // Nodes of earlier versions report no warnings.
      return { warnings: messagesIn(code), ...body } as unknown as ClassView
    },
    tryUpgrade: async (name, { code, ...query }) => {
      const path = `${classPath(name, 'try-upgrade')}?${queryOf(query)}`
      const request = { path, body: { code }, silenceMs: TRYING_MS, isOneOfMany: true }
      return (await ask(target, { method: 'POST', ...request })).body as unknown as TriedUpgrade
    }
  }
}

/** The warnings that the bundler has left in the code. */
export function messagesIn(code: string): string[] {
  return warningsIn(code).map(({ message }) => message)
}

function queryOf(options: object): URLSearchParams {
  return new URLSearchParams(
    Object.entries(options).map(([name, value]): [string, string] => [name, String(value)])
  )
}
