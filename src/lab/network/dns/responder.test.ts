import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { TYPE_A, TYPE_AAAA } from "./message.ts";
import { Answers } from "./responder.ts";
import { EMPTY_ZONE, type Zone } from "./zone.ts";

/** A question as a resolver asks it. */
function ask(name: string, type: number): Buffer {
  const header = Buffer.from([0x12, 0x34, 0x01, 0x00, 0, 1, 0, 0, 0, 0, 0, 0]);
  const labels = name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]);
  return Buffer.concat([header, Buffer.from([...labels, 0, 0, type, 0, 1])]);
}

/** Code, whether it is cut off, and the addresses of an answer to a question of this length. */
function read(
  answer: Uint8Array | undefined,
  asked: number,
): { code: number; cut: boolean; addresses: string[] } {
  assert.ok(answer !== undefined);
  const bytes = Buffer.from(answer);
  assert.equal(bytes.readUInt16BE(0), 0x1234);
  const addresses: string[] = [];
  let at = asked;
  for (let record = 0; record < bytes.readUInt16BE(6); record += 1) {
    const length = bytes.readUInt16BE(at + 10);
    addresses.push([...bytes.subarray(at + 12, at + 12 + length)].join("."));
    at += 12 + length;
  }
  assert.equal(at, bytes.length);
  return { code: bytes.readUInt16BE(2) & 15, cut: (bytes.readUInt16BE(2) & 0x200) !== 0, addresses };
}

describe("the lab's name server", () => {
  const zone: Zone = {
    ...EMPTY_ZONE,
    names: {
      "one.example": [["198.51.100.1"]],
      "none.example": [[]],
      "turns.example": [["198.51.100.1"], ["198.51.100.2"], []],
      "both.example": [["198.51.100.1", "2001:db8::1"]],
      "many.example": [Array.from({ length: 200 }, (_, index) => `198.51.100.${index}`)],
    },
  };
  const answer = (
    answers: Answers,
    name: string,
    type = TYPE_A,
    most = 512,
    where = zone,
  ): ReturnType<typeof read> => {
    const question = ask(name, type);
    return read(answers.to(question, where, most), question.length);
  };

  test("gives the address of a name, in whatever letters it is asked for", () => {
    assert.deepEqual(answer(new Answers(), "One.EXAMPLE"), {
      code: 0,
      cut: false,
      addresses: ["198.51.100.1"],
    });
  });

  test("says that there is no such name", () => {
    for (const name of ["other.example", "none.example"])
      assert.deepEqual(answer(new Answers(), name), { code: 3, cut: false, addresses: [] });
  });

  test("gives each answer in turn", () => {
    const answers = new Answers();
    const seen = [1, 2, 3, 4].map(() => answer(answers, "turns.example"));
    assert.deepEqual(
      seen.map(({ code, addresses }) => [code, ...addresses]),
      [[0, "198.51.100.1"], [0, "198.51.100.2"], [3], [0, "198.51.100.1"]],
    );
  });

  test("gives addresses of the family that is asked for, and an empty answer where there is only the other", () => {
    const answers = new Answers();
    assert.deepEqual(answer(answers, "both.example").addresses, ["198.51.100.1"]);
    assert.deepEqual(answer(answers, "both.example", TYPE_AAAA).addresses, [
      "32.1.13.184.0.0.0.0.0.0.0.0.0.0.0.1",
    ]);
    assert.deepEqual(answer(answers, "one.example", TYPE_AAAA), { code: 0, cut: false, addresses: [] });
  });

  test("cuts off what is too long, and gives all of it where there is room", () => {
    const answers = new Answers();
    assert.deepEqual(answer(answers, "many.example"), { code: 0, cut: true, addresses: [] });
    assert.equal(answer(answers, "many.example", TYPE_A, 65_535).addresses.length, 200);
  });

  test("refuses, fails and keeps silent when it is told to", () => {
    const answers = new Answers();
    assert.equal(answer(answers, "one.example", TYPE_A, 512, { ...zone, mood: "refused" }).code, 5);
    assert.equal(answer(answers, "one.example", TYPE_A, 512, { ...zone, mood: "failing" }).code, 2);
    assert.equal(answers.to(ask("one.example", TYPE_A), { ...zone, mood: "silent" }, 512), undefined);
  });

  test("does not mind what is no question", () => {
    for (const bytes of [
      Buffer.alloc(0),
      Buffer.alloc(12),
      ask("one.example", TYPE_A).subarray(0, 20),
      Buffer.alloc(40, 0xff),
    ])
      assert.equal(new Answers().to(bytes, zone, 512), undefined);
  });
});
