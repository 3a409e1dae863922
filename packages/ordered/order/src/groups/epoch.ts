// A group's epoch counts its forced recoveries (`halley recover`). Its lowest bits are random, to
// order two recoveries that do not know of each other.

const RANDOM_DIGITS = 4

export function recoveriesOf(epoch: number): number {
  return Math.floor(epoch / 16 ** RANDOM_DIGITS)
}

/**
 * The epoch that a recovery begins after `epoch`.
 * @param random hexadecimal digits
 */
export function epochAfter(epoch: number, random: string): number {
  return (
    (recoveriesOf(epoch) + 1) * 16 ** RANDOM_DIGITS +
    Number.parseInt(random.slice(0, RANDOM_DIGITS), 16)
  )
}
