// self-destruct.aso.js: a message that deletes itself soon after its first read.
export default {
  text: 'Burn after reading.', // the state: replicated and versioned
  reads: crdt.counter(), // adds up the reads of both sides of a partition
  onPut() {
    comet.setTimer('burn', { after: '1d' }) // in case nobody reads it
  },
  onGet() {
    if (++this.reads === 1) comet.setTimer('burn', { after: '2s' })
    return `${this.text} You are reader ${this.reads}.`
  },
  onTimer() {
    comet.deleteSelf()
  }
}
