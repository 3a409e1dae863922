// The warnings that release 0.9.0 appends to the response of a put. They describe defaults that no
// longer exist, so they are read and ignored. The receipts of ordered objects may have them too.
import { list, oneOf, struct, text } from '../wire/codecs.ts'

const KINDS = ['state-dropped', 'timer-dropped', 'delete-unguarded'] as const

export const OLD_WARNINGS = list(
  struct({ kind: oneOf(KINDS), names: list(text(64), 16) }),
  KINDS.length
)
