// `Refusal` for code that imports nothing. A bundle brings its own
// (packages/ordered/aso/src/guest/object.js).

class Refusal extends Error {
  /** @override */
  name = 'Refusal'
  /** @param {string} code */
  constructor(code, message = code) {
    super(message)
    if (!/^[A-Z][A-Z0-9_]{0,63}$/.test(code))
      throw new TypeError('the first argument of Refusal is a code in capitals, such as SEAT_TAKEN')
    this.code = code
  }
}

export default { Refusal }
