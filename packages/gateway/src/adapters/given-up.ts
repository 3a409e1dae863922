// Writes whose client has gone before they are made.
//
// A node that stood still, because its machine was paused or swapped, finds such requests when it goes on. Their clients have given them
// up, and may have written through another node since. Carried out now, an old write would stand beside the newer one.
import type { FastifyInstance, FastifyReply } from 'fastify'
import { endOfRound } from '../rounds.ts'

export function dropGivenUp(app: FastifyInstance): void {
  app.addHook('preHandler', ({ method, raw: { socket } }, reply, done) => {
    if (method === 'GET' || method === 'HEAD') return done()
    void endRead().then(() => {
      if (!socket.destroyed && !socket.readableEnded) return done()
      reply.hijack()
      socket.destroy()
    })
  })
}

/**
 * Resolves when the end of a connection is known, if it had come with a request: Node.js reads it in the round of its event loop that
 * follows the request's. The first wait ends in the request's own.
 */
export async function endRead(): Promise<void> {
  await endOfRound()
  await endOfRound()
}

/** Aborts if the client goes before it has its answer. */
export function whileWaiting({ raw }: FastifyReply): AbortSignal {
  const gone = new AbortController()
  raw.once('close', () => {
    if (!raw.writableFinished) gone.abort()
  })
  return gone.signal
}
