import { render } from "preact";
import "./style.css";

const root = document.getElementById("root");
if (root !== null) render(<h1>Kilomesh</h1>, root);
