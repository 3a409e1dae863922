// The wire formats of an object's rows and of a range of rows, for listings, exports and imports
// (../questions.ts). A room's connections are stored beside its rows, and are exported with them. A
// connection's name is the letter of its table, followed by its id.
import { isConnectionId, isConnectionName, ROW_BYTES, type RowPosition } from '@halley/class-model'
import { justBefore, KEY_BYTES, ROWS_TABLE, WireError } from '@halley/model'
import { bytes, type Codec, checked, DEFAULT_FALSE, latin1, list, merged, struct } from './codec.ts'

/** The most rows on a page, and in a part of an import. */
export const PAGE_ROWS = 1_000

const BOUND = checked(
  latin1(KEY_BYTES + 2),
  (bound) =>
    bound.startsWith(ROWS_TABLE) || bound === justBefore(ROWS_TABLE) || isConnectionName(bound),
  'the bound is outside the rows'
)

export const ROW_SPAN = struct({ after: BOUND, before: BOUND, reverse: DEFAULT_FALSE })

/**
 * The byte in front of a connection's key. No UTF-8 text has it, so no row's key begins with it.
 */
const CONNECTION_MARK = 0xff

const ROW_POSITION: Codec<RowPosition> = {
  write(to, { key, connection }) {
    if (connection) to.bytes(Buffer.from([CONNECTION_MARK, ...Buffer.from(key)]))
    else to.text(key)
  },
  read(from) {
    const written = Buffer.from(from.view('the key', KEY_BYTES))
    if (written[0] !== CONNECTION_MARK) {
      const key = written.toString()
      // Each malformed byte becomes a character of three bytes.
      if (Buffer.byteLength(key) > KEY_BYTES) throw new WireError('the key is not UTF-8')
      return { key }
    }
    const key = written.toString('latin1', 1)
    if (!isConnectionName(key) || !isConnectionId(key.slice(1)))
      throw new WireError('this names no connection')
    return { key, connection: true }
  }
}

export const ROWS = list(merged(ROW_POSITION, struct({ value: bytes(ROW_BYTES) })), PAGE_ROWS)
