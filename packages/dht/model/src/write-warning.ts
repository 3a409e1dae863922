// The likely mistakes that a coordinator has observed in a put or a deploy (objects/src/write-warnings.ts).
// A coordinator may be a stranger's node, so it sends only names, and the client's node writes the message that gets printed.
import { type Codec, list, oneOf, struct, text } from './wire/codecs.ts'

const KINDS = ['state-dropped', 'timer-dropped', 'delete-unguarded'] as const

export interface WriteWarning {
  readonly kind: (typeof KINDS)[number]
  /** The first of the properties or timers that it concerns. */
  readonly names: readonly string[]
}

const NAMES = 16
const NAME_CHARACTERS = 64

export const WRITE_WARNINGS: Codec<readonly WriteWarning[]> = list(
  struct({ kind: oneOf(KINDS), names: list(text(NAME_CHARACTERS), NAMES) }),
  KINDS.length
)

/** A warning that fits into a response. */
export function writeWarning(kind: WriteWarning['kind'], names: readonly string[] = []): WriteWarning {
  const first = [...new Set(names)].slice(0, NAMES)
  return { kind, names: first.map((name) => name.slice(0, NAME_CHARACTERS).toWellFormed()) }
}

export function showWriteWarning({ kind, names }: WriteWarning): string {
  const quoted = names.map((name) => JSON.stringify(name)).join(', ')
  switch (kind) {
    case 'state-dropped':
      return `onUpgrade drops the state${quoted && ` in ${quoted}`}, because \`this\` begins as the data of the new code: to keep it, begin onUpgrade(previous) with Object.assign(this, previous)`
    case 'timer-dropped':
      return `a timer that was dropped after it had failed stays dropped with new code: set ${quoted} again in onUpgrade`
    case 'delete-unguarded':
      return 'the object has an owner but no onDelete, so anybody can delete it and take its key: add an onDelete that returns false to refuse'
  }
}
