// Checks who and what may change an object with code in a simulated run. Puts are followed by their
// tags (tags.ts).
import { PROGRAMS } from '../world/programs.ts'
import { type Checker, successOf } from './story.ts'
import { TagHistory, tagOf } from './tags.ts'
import { nameOf } from './versions.ts'

/** A put of code never changes an object, and a value without `update` never reaches one. */
export const creation: Checker = function* (story) {
  const tags = new TagHistory(story)
  /** The call that has created each object, by `key born`. `born` is new with each creation. */
  const creators = new Map<string, number>()
  for (const { call, request, askedAt } of story.operations) {
    const tag = tagOf(request)
    if (request.op !== 'put' || request.update || tag === undefined) continue
    const version = tags.versionsOf(request.key, tag)[0]?.version
    if (version?.code === undefined) continue
    const creator = creators.getOrInsert(`${request.key} ${version.born}`, call)
    if (request.code !== undefined && creator === call) continue
    const message = `call ${call} is no update, and has changed an object with code: ${nameOf(request.key, version.dot)}`
    yield { check: 'creation', message, at: askedAt }
  }
}

/**
 * In a cluster without a secret, only a node that has put an object may deploy to it, or delete it
 * if it has no onDelete.
 */
export const creator: Checker = function* ({ byCall, stores }, { keys, world }) {
  if (world.node.isClosed) return
  for (const { key, program } of keys) {
    if (program === undefined) continue
    // Anybody may delete a plain value.
    const wasPlain = stores.some(
      (store) =>
        store.key === key &&
        store.record.siblings.some(({ kind, code }) => kind === 'value' && !code)
    )
    const isOpenToDeletes = wasPlain || PROGRAMS[program]?.onDelete !== undefined
    const attempts = [...byCall.values()].filter(({ request }) => request.key === key)
    // The nodes that have sent a put of code, other than a deploy or a dry run (`over`).
    const creators = attempts.flatMap(({ node, request }) =>
      request.op === 'put' && request.code !== undefined && request.over === undefined ? node : []
    )
    for (const attempt of attempts) {
      const { id, call, node, request, askedAt } = attempt
      const success = successOf(attempt)
      if (success === undefined || !('dots' in success) || success.dots.length === 0) continue
      // Whether only the creator may do this: a deploy, or a delete of an object without onDelete.
      const isGuarded = request.op === 'put' ? request.over === 'deploy' : !isOpenToDeletes
      // A retry may get the answer to an attempt at another node.
      const sameCall = attempts.filter(
        (other) => other === attempt || (id !== undefined && other.id === id)
      )
      if (!isGuarded || sameCall.some((one) => creators.includes(one.node))) continue
      const message = `call ${call}, a ${request.op} of ${key}, succeeds at ${node}, which has not put the object`
      yield { check: 'creator', message, at: askedAt }
    }
  }
}
