/** From a question and a zone to the answer. Keeps nothing but whose turn it is. */
import { parseAddress } from "../../../ip/index.ts";
import {
  CODE_FAILURE,
  CODE_NO_NAME,
  CODE_OK,
  CODE_REFUSED,
  readQuestion,
  TYPE_A,
  TYPE_AAAA,
  writeAnswer,
} from "./message.ts";
import type { Zone } from "./zone.ts";

export class Answers {
  /** How often each name was asked for, by name and type. */
  readonly #turns = new Map<string, number>();
  #edition = 0;

  /**
   * The answer to a message; undefined when there is none to give.
   * @param most bytes of the answer
   */
  to(message: Uint8Array, zone: Zone, most: number): Uint8Array | undefined {
    const question = readQuestion(message);
    if (this.#edition !== zone.edition) this.#turns.clear();
    this.#edition = zone.edition;
    if (question === undefined || zone.mood === "silent") return undefined;
    if (zone.mood === "refused") return writeAnswer(question, CODE_REFUSED, [], most);
    if (zone.mood === "failing") return writeAnswer(question, CODE_FAILURE, [], most);

    const lists = zone.names[question.name] ?? [];
    const list = lists[this.#turn(`${question.type} ${question.name}`) % Math.max(lists.length, 1)] ?? [];
    if (list.length === 0) return writeAnswer(question, CODE_NO_NAME, [], most);
    const family = question.type === TYPE_A ? 4 : question.type === TYPE_AAAA ? 6 : undefined;
    const addresses = list.filter((address) => parseAddress(address)?.family === family);
    return writeAnswer(question, CODE_OK, addresses, most);
  }

  #turn(key: string): number {
    const turn = this.#turns.get(key) ?? 0;
    this.#turns.set(key, turn + 1);
    return turn;
  }
}
