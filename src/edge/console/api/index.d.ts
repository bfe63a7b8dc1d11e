// Finds the request and response types of an operation from its method and path.

import type { components as ComponentsV1 } from "./v1";
import type { components as ComponentsV2 } from "./v2";

/** The schemas of each API version, by name. */
export type V1 = ComponentsV1["schemas"];
export type V2 = ComponentsV2["schemas"];

/** The sign-in endpoints are private to the console, so the OpenAPI documents don't list them. */
interface SignInResponses {
  "GET /console/signin": {
    provider: boolean;
    quorum?: boolean;
    hasTailnets?: boolean;
    hasAccounts?: boolean;
    passkeyOrigin?: string | null;
    requiresSecondFactor?: boolean;
  };
  "POST /console/signin": V1["ConsoleSession"];
  "POST /console/account/challenge": { challenge: string };
  "POST /console/account/totp": { qrCode: string[]; secret: string };
  "POST /console/account/{step}": any;
}

type Requests = V1["Requests"] & V2["Requests"] & Record<keyof SignInResponses, object>;
export type Responses = V1["Responses"] & V2["Responses"] & SignInResponses;

type Segments<Path> = Path extends `${infer First}/${infer Rest}`
  ? [Segment<First>, ...Segments<Rest>]
  : [Segment<Path>];
type Segment<Text> = Text extends `{${string}}` ? string : Text;

/** The operations that have path parameters. */
type Templates = { [Key in Extract<keyof Responses, `${string}{${string}`>]: Segments<Key> };
type Matching<Given> = { [Key in keyof Templates]: Given extends Templates[Key] ? Key : never }[keyof Templates];

/** The key of the operation for a line such as `GET /node/7?a=b`, or `never` if there is none. */
type Operation<Line> = Line extends `${infer Base}?${string}`
  ? Operation<Base>
  : Line extends keyof Responses
    ? Line
    : Matching<Segments<Line>>;

type Unmatched<Line> = Line extends unknown ? ([Operation<Line>] extends [never] ? Line : never) : never;

/** All fields are optional, because the type of a form's values doesn't list its fields. */
type BodyOf<Key> = Key extends keyof Requests ? Partial<Requests[Key]> : Record<string, never>;

/** `Path` if the API has the operation. Otherwise, a text that appears in the compiler's error. */
export type KnownPath<Method extends string, Path extends string> = [Unmatched<`${Method} ${Path}`>] extends [never]
  ? Path
  : "a path in the OpenAPI document";

export type RequestBody<Method extends string, Path extends string> = BodyOf<Operation<`${Method} ${Path}`>>;
export type ResponseBody<Method extends string, Path extends string> = Responses[Operation<`${Method} ${Path}`> &
  keyof Responses];
