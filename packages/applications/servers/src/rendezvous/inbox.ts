// The rendezvous name at which this machine gets all its answers: receipts for webhooks
// (webhooks.ts), and datagrams for its ports (ports.ts). The name and its password are random, so
// only this process can listen to it.
import { randomBytes } from 'node:crypto'
import type { Packet } from './trigger.aso.ts'
import { REPLIES, type Triggers } from './triggers.ts'

export class Inbox {
  /** The callbacks that wait for answers, by the id that the answer repeats. */
  readonly waiting = new Map<string, (answer: Packet) => void>()
  readonly #triggers: Triggers
  readonly #stopping: AbortSignal
  readonly #name = `${REPLIES}${randomBytes(16).toString('base64url')}`
  readonly #password = randomBytes(16).toString('base64url')
  #listening: Promise<unknown> | undefined

  constructor(triggers: Triggers, stopping: AbortSignal) {
    this.#triggers = triggers
    this.#stopping = stopping
  }

  /** Resolves once answers to the name arrive. */
  async name(): Promise<string> {
    if (this.#listening === undefined) {
      const listening = this.#triggers.listen(this.#name, this.#password, this.#stopping)
      this.#listening = listening
      const take = async () => {
        for await (const answer of await listening)
          try {
            this.waiting.get(answer.id ?? '')?.(answer)
          } catch (error) {
            // Any listener can send here, and must not end the answers of others.
            console.error(`a malformed answer: ${(error as Error).message}`)
          }
      }
      take()
        .catch((error) => console.error(`no answers arrive: ${error.message}`))
        .finally(() => (this.#listening = undefined))
    }
    await this.#listening
    return this.#name
  }
}
