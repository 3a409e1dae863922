// Places short texts beside the points of a plot (plot.ts), clear of the markers and of each other.

type Place = readonly [across: number, down: number]

export interface Tag {
  readonly at: Place
  readonly text: string
}

/** From a point to the middle of its tag: outside the ring of a best trade-off. */
const DISTANCE = 7.5
/**
 * In eighths of a turn, clockwise from the right. The corners come first, because intervals cross
 * the sides.
 */
const DIRECTIONS = [7, 5, 1, 3, 6, 0, 4, 2]

/** Moves each tag from its point to the middle of its baseline, on the side with the most room. */
export function placeTags(
  tags: readonly Tag[],
  markers: readonly Place[],
  fontSize: number
): Tag[] {
  const taken = [...markers]
  // The room is capped, so all sides that are clear count the same, and the first of them wins.
  const roomAt = ([x, y]: Place) =>
    taken.reduce(
      (least, [across, down]) => Math.min(least, Math.hypot(across - x, down - y)),
      DISTANCE - 0.1
    )
  return tags.map(({ at: [x, y], text }) => {
    const sides = DIRECTIONS.map((eighths): Place => {
      const angle = (eighths * Math.PI) / 4
      return [x + DISTANCE * Math.cos(angle), y + DISTANCE * Math.sin(angle)]
    })
    const best = sides.reduce((one, other) => (roomAt(other) > roomAt(one) + 0.01 ? other : one))
    taken.push(best)
    // Moving the baseline down by 0.35 of the font size centres the digits on that place.
    return { at: [best[0], best[1] + 0.35 * fontSize], text }
  })
}
