// The room of board.ts, with a grace period that is shorter than some faults, and longer than
// others.
import Board from './board.ts'

export default class PatientBoard extends Board {
  static roomOptions = { graceMs: 8_000 }
}
