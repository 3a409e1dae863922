// Responses as releases up to 0.6.0 read them. They refuse a flag that they do not know, both in a message and in the receipt that a group has stored.
import type { ClientResponse } from '../request.ts'

/** The response without owners, failures of timers and `ttlIgnored`. */
export function toResponseOf06(response: ClientResponse): ClientResponse {
  if (!response.ok) return response
  switch (response.op) {
    case 'get':
      if (response.replies.every(({ ownedBy }) => ownedBy === undefined)) return response
      return { ...response, replies: response.replies.map(({ ownedBy: _, ...reply }) => reply) }
    case 'inspect':
      return {
        ...response,
        versions: response.versions.map(({ ownedBy, handedTo, timerFailures, ...version }) => version)
      }
    default: {
      const { ttlIgnored, ...earlier } = response
      return ttlIgnored ? earlier : response
    }
  }
}
