// The constants that the bundler gives to the guest code of this folder (constants.ts).

export const TRIAL_PAYLOAD: string
export const MIGRATION_TIMER: string
export const MIGRATIONS_FIELD: string
export const WARNING_PREFIX: string
export const HTTP_METHOD: string

export const CONNECTIONS_TABLE: string
export const LEAVING_TABLE: string
export const JOIN_METHOD: string
export const LEAVE_METHOD: string
export const NO_GATEWAY: string
export const SESSION_CHARACTERS: number
export const ROOM_CONNECTIONS: number
export const ROOM_GRACE_MS: number
export const ROOM_GRACE_CONNECTIONS: number
export const ROOM_EVENT_BYTES: number
