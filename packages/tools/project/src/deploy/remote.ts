// The part of `node.classes` that a deploy needs (deploy.ts), for a node that is reached over HTTP.

import { ask, type ClassList, classPath, getJson, type Target, withQuery } from '@halley/cli-kit'
import type { ClassView, TriedUpgrade } from 'halley'
import { checkNodeGuardsRules } from '../old-data/workflow-rules.ts'
import type { Cluster } from './deploy.ts'

/**
 * The timeout for a dry run of upgrades. It is long, because one upgrade may take as long as its
 * limits allow.
 */
const TRYING_MS = 600_000

export function remoteClasses(target: Target): Cluster {
  return {
    list: async () => (await getJson<ClassList>(target, '/v1/classes')).classes,
    deploy: async (name, { code, ...query }) => {
      await checkNodeGuardsRules(target, code)
      const path = withQuery(classPath(name), query)
      return (await ask<ClassView>(target, { method: 'PUT', path, body: { code } })).body
    },
    tryUpgrade: async (name, { code, ...query }) => {
      const path = withQuery(classPath(name, 'try-upgrade'), query)
      const request = { path, body: { code }, silenceMs: TRYING_MS, isOneOfMany: true }
      return (await ask<TriedUpgrade>(target, { method: 'POST', ...request })).body
    }
  }
}
