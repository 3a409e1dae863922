// Lets a client see that its WebSocket makes progress on a slow line. Browsers show a message only when all of it has arrived, and do not say
// how much of their own has left. So a client that asks for the subprotocol gets:
//
//   +{"id":1,"status":200,"bo      a long answer in pieces
//   =dy":{"value":"…"}}            the last piece
//   +                              an empty piece: at the start, and while a long request arrives

export const PIECES_PROTOCOL = 'halley.pieces'

/** The empty piece. */
export const PROGRESS = '+'

/** Least interval between two of them, in milliseconds. Clients wait for several seconds. */
export const PROGRESS_MS = 500

/** A piece of ASCII takes a second at 64 kbit/s. */
const PIECE_CHARACTERS = 8_192

/** The messages that carry a text. */
export function piecesOf(text: string): string[] {
  if (text.length <= PIECE_CHARACTERS) return [text]
  const pieces: string[] = []
  for (let from = 0; from < text.length; ) {
    let to = from + PIECE_CHARACTERS
    // Each message has to be valid UTF-8, so a surrogate pair stays together.
    if ((text.codePointAt(to - 1) ?? 0) > 0xffff) to++
    pieces.push((to < text.length ? '+' : '=') + text.slice(from, to))
    from = to
  }
  return pieces
}
