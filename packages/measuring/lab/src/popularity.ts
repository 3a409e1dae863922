// Zipf-distributed object popularity: the i-th object is requested in proportion to 1 / i^exponent.

/** Returns a function that maps a uniform number from 0 to 1 to an object. An exponent of 0 gives a uniform distribution. */
export function createPopularity(objects: number, exponent: number): (draw: number) => number {
  if (exponent === 0) return (draw) => Math.floor(draw * objects)
  const sums = new Float64Array(objects)
  let sum = 0
  for (let object = 0; object < objects; object++) {
    sum += (object + 1) ** -exponent
    sums[object] = sum
  }
  return (draw) => {
    let [low, high] = [0, objects - 1]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((sums[middle] as number) > draw * sum) high = middle
      else low = middle + 1
    }
    return low
  }
}
