import{C as a}from"./index-DEMjQnl3.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
