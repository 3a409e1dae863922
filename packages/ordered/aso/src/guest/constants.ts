// The constants that the guest code of this folder imports from `host.js`. Guest code becomes part
// of bundles and runs in the sandbox, so it cannot import `@halley/model`. The bundler generates
// `host.js` from this table instead.

import { NO_GATEWAY, ROOM_LIMITS, SESSION_CHARACTERS } from '@halley/class-model'
import {
  CONNECTIONS_TABLE,
  HTTP_METHOD,
  JOIN_METHOD,
  LEAVE_METHOD,
  LEAVING_TABLE,
  WARNING_PREFIX
} from '@halley/model'
import { MIGRATION_TIMER, MIGRATIONS_FIELD, TRIAL_PAYLOAD } from '@halley/objects'

export const GUEST_CONSTANTS = {
  ...{ TRIAL_PAYLOAD, MIGRATION_TIMER, MIGRATIONS_FIELD, WARNING_PREFIX, HTTP_METHOD },
  ...{
    CONNECTIONS_TABLE,
    LEAVING_TABLE,
    JOIN_METHOD,
    LEAVE_METHOD,
    NO_GATEWAY,
    SESSION_CHARACTERS
  },
  ROOM_CONNECTIONS: ROOM_LIMITS.connections,
  ROOM_GRACE_MS: ROOM_LIMITS.graceMs,
  ROOM_GRACE_CONNECTIONS: ROOM_LIMITS.connectionsWithGrace,
  ROOM_EVENT_BYTES: ROOM_LIMITS.eventBytes
} satisfies typeof import('./host.js')
